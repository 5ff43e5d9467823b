#include "tools/continuous/users_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/text.h"
#include "persistence/paths.h"

namespace quoris::tools::continuous {
namespace {

constexpr std::string_view kUsersLogKind = "users-log";
constexpr uint64_t kUsersLogBytesMax = uint64_t{1} << 32;

std::string_view take_log_word(std::string_view& text) {
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

std::map<std::string, std::string> lines_by_name(std::span<const std::string> lines) {
  std::map<std::string, std::string> users;
  for (const std::string& line : lines) {
    std::string_view rest = line;
    take_log_word(rest);
    users.emplace(take_log_word(rest), line);
  }
  return users;
}

}  // namespace

Status UsersLog::load(const Catalog& catalog) {
  const std::string path = persistence::join(catalog.directory, kUsersLogName);
  return take(persistence::read_record(catalog.disk, path, kUsersLogKind, kUsersLogBytesMax));
}

Status UsersLog::parse(std::string_view text) {
  return text.empty() ? take(persistence::Record())
                      : take(persistence::parse_record(kUsersLogKind, text));
}

Status UsersLog::take(const Result<persistence::Record>& record) {
  entries_.clear();
  if (!record) return record.error().code == Errc::not_found ? ok() : Status(record.error());
  for (const auto& [history, value] : record->fields) {
    std::string_view rest = value;
    Entry entry{.history = parse_uint64(history).value_or(0),
                .offset = parse_uint64(take_log_word(rest)).value_or(0),
                .name = std::string(take_log_word(rest))};
    entry.line = rest;
    entries_.push_back(std::move(entry));
  }
  return ok();
}

std::optional<std::vector<std::string>> UsersLog::users_before(uint64_t history,
                                                               uint64_t end) const {
  std::map<std::string_view, std::string_view> users;
  for (const Entry& entry : entries_) {
    if (entry.history == history && entry.offset < end) users[entry.name] = entry.line;
  }
  if (users.empty()) return std::nullopt;
  std::vector<std::string> lines;
  for (const auto& [name, line] : users) {
    if (!line.empty()) lines.emplace_back(line);
  }
  return lines;
}

std::vector<std::string> UsersLog::deleted_users(std::span<const std::string> lines,
                                                 std::vector<std::string> earlier) const {
  std::vector<std::string> names = std::move(earlier);
  std::set<std::string> known(names.begin(), names.end());
  std::map<std::string, bool> is_deleted_last;
  for (const Entry& entry : entries_) {
    is_deleted_last[entry.name] = entry.line.empty();
    if (entry.line.empty() && known.insert(entry.name).second) names.push_back(entry.name);
  }
  const auto users = lines_by_name(lines);
  std::erase_if(names, [&](const std::string& name) {
    return users.contains(name) && !is_deleted_last[name];
  });
  return names;
}

Status UsersLog::record(const Catalog& catalog, uint64_t history, uint64_t offset,
                        std::span<const std::string> lines, std::span<const std::string> deleted) {
  const size_t count = entries_.size();
  auto before =
      lines_by_name(users_before(history, UINT64_MAX).value_or(std::vector<std::string>()));
  for (const auto& [name, line] : lines_by_name(lines)) {
    const auto known = before.extract(name);
    if (known.empty() || known.mapped() != line)
      entries_.push_back({.history = history, .offset = offset, .name = name, .line = line});
  }
  for (const auto& [name, line] : before) {
    entries_.push_back({.history = history, .offset = offset, .name = name});
  }
  std::set<std::string> logged;
  for (const Entry& entry : entries_) {
    if (entry.history == history) logged.insert(entry.name);
  }
  for (const std::string& name : deleted) {
    if (!logged.contains(name))
      entries_.push_back({.history = history, .offset = offset, .name = name});
  }
  if (entries_.size() == count) return ok();
  if (!catalog.bases.empty()) prune(catalog.bases.front());
  persistence::Record record;
  for (const Entry& entry : entries_) {
    record.add(std::to_string(entry.history),
               fmt::format("{} {} {}", entry.offset, entry.name, entry.line));
  }
  return persistence::replace_record(catalog.disk, catalog.directory, kUsersLogName, kUsersLogKind,
                                     record);
}

// Drops the entries before the oldest base, except the last one of each user that still exists.
void UsersLog::prune(const Base& oldest) {
  std::set<std::string> seen;
  std::vector<Entry> kept;
  for (auto entry = entries_.rbegin(); entry != entries_.rend(); ++entry) {
    if (entry->history < oldest.history) continue;
    const bool is_old = entry->history == oldest.history && entry->offset < oldest.offset;
    if (is_old && (!seen.insert(entry->name).second || entry->line.empty())) continue;
    kept.push_back(std::move(*entry));
  }
  entries_.assign(kept.rbegin(), kept.rend());
}

}  // namespace quoris::tools::continuous

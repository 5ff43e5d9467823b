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
// It precedes the history of a setting, so release 0.7.0 finds no user in the entry.
constexpr std::string_view kSettingFieldPrefix = "setting-";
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
  settings_.clear();
  if (!record) return record.error().code == Errc::not_found ? ok() : Status(record.error());
  for (const auto& [field, value] : record->fields) {
    const bool is_setting = field.starts_with(kSettingFieldPrefix);
    const std::string history = field.substr(is_setting ? kSettingFieldPrefix.size() : 0);
    std::string_view rest = value;
    Entry entry{.history = parse_uint64(history).value_or(0),
                .offset = parse_uint64(take_log_word(rest)).value_or(0),
                .name = std::string(take_log_word(rest))};
    entry.line = rest;
    (is_setting ? settings_ : entries_).push_back(std::move(entry));
  }
  return ok();
}

UsersLog::LinesByName UsersLog::lines_before(const Entries& entries, uint64_t history,
                                             uint64_t end) {
  LinesByName lines;
  for (const Entry& entry : entries) {
    if (entry.history == history && entry.offset < end) lines[entry.name] = entry.line;
  }
  return lines;
}

std::optional<std::vector<std::string>> UsersLog::users_before(uint64_t history,
                                                               uint64_t end) const {
  const LinesByName users = lines_before(entries_, history, end);
  if (users.empty()) return std::nullopt;
  std::vector<std::string> lines;
  for (const auto& [name, line] : users) {
    if (!line.empty()) lines.emplace_back(line);
  }
  return lines;
}

std::optional<std::vector<std::string>> UsersLog::settings_before(uint64_t history,
                                                                  uint64_t end) const {
  std::vector<std::string> settings;
  for (const auto& [name, line] : lines_before(settings_, history, end)) {
    const auto words = split_arguments(line);
    if (words && words->size() == 1) settings.push_back(words->front());
  }
  return settings.empty() ? std::nullopt : std::optional(std::move(settings));
}

void UsersLog::add_changes(Entries& entries, uint64_t history, uint64_t offset,
                           const LinesByName& lines) {
  LinesByName before = lines_before(entries, history, UINT64_MAX);
  for (const auto& [name, line] : lines) {
    const auto known = before.extract(name);
    if (known.empty() || known.mapped() != line)
      entries.push_back({.history = history, .offset = offset, .name = name, .line = line});
  }
  for (const auto& [name, line] : before) {
    if (!line.empty()) entries.push_back({.history = history, .offset = offset, .name = name});
  }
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
  add_changes(entries_, history, offset, lines_by_name(lines));
  std::set<std::string> logged;
  for (const Entry& entry : entries_) {
    if (entry.history == history) logged.insert(entry.name);
  }
  for (const std::string& name : deleted) {
    if (!logged.contains(name))
      entries_.push_back({.history = history, .offset = offset, .name = name});
  }
  return entries_.size() == count ? ok() : save(catalog);
}

Status UsersLog::record_settings(const Catalog& catalog, uint64_t history, uint64_t offset,
                                 std::span<const std::string> settings) {
  LinesByName lines;
  for (const std::string& setting : settings)
    lines.emplace(setting.substr(0, setting.find(' ')), quote_for_display(setting));
  const size_t count = settings_.size();
  add_changes(settings_, history, offset, lines);
  return settings_.size() == count ? ok() : save(catalog);
}

Status UsersLog::save(const Catalog& catalog) {
  persistence::Record record;
  for (Entries* const entries : {&entries_, &settings_}) {
    if (!catalog.bases.empty()) {
      // A restore of a daily state needs the later deletions.
      Base oldest = catalog.bases.front();
      for (const Base& daily : catalog.dailies) {
        if (std::pair(daily.history, daily.offset) < std::pair(oldest.history, oldest.offset))
          oldest = daily;
      }
      prune(*entries, oldest);
    }
    const std::string_view prefix = entries == &settings_ ? kSettingFieldPrefix : "";
    for (const Entry& entry : *entries) {
      record.add(fmt::format("{}{}", prefix, entry.history),
                 fmt::format("{} {} {}", entry.offset, entry.name, entry.line));
    }
  }
  return persistence::replace_record(catalog.disk, catalog.directory, kUsersLogName, kUsersLogKind,
                                     record);
}

// Drops the entries before the oldest base, except the last one of each name that still exists.
void UsersLog::prune(Entries& entries, const Base& oldest) {
  std::set<std::string> seen;
  std::vector<Entry> kept;
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
    if (entry->history < oldest.history) continue;
    const bool is_old = entry->history == oldest.history && entry->offset < oldest.offset;
    if (is_old && (!seen.insert(entry->name).second || entry->line.empty())) continue;
    kept.push_back(std::move(*entry));
  }
  entries.assign(kept.rbegin(), kept.rend());
}

}  // namespace quoris::tools::continuous

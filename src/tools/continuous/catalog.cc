#include "tools/continuous/catalog.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>

#include "base/text.h"
#include "persistence/identity.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"
#include "persistence/segment.h"
#include "tools/continuous/members_file.h"
#include "tools/continuous/users_log.h"

namespace quoris::tools::continuous {

namespace {

constexpr std::string_view kMarksFileName = "quoris.marks";
constexpr std::string_view kMarksKind = "marks";

// Reads the numbers behind the dashes of any name.
Base numbers_in_name(std::string_view name) {
  std::array<uint64_t, 3> numbers{};
  for (uint64_t& number : numbers) {
    name.remove_prefix(name.find('-') + 1);
    std::from_chars(name.data(), name.data() + name.size(), number);
  }
  return {.history = numbers[0], .offset = numbers[1], .time_ms = static_cast<int64_t>(numbers[2])};
}

// A damaged file counts as none.
Marks read_marks(Disk& disk, const std::string& directory) {
  Marks marks;
  const auto record =
      persistence::read_record(disk, persistence::join(directory, kMarksFileName), kMarksKind);
  if (!record) return marks;
  for (const auto& [name, value] : record->fields) {
    if (name == "flush") marks.flush = numbers_in_name(value);
    if (name == "continuation") marks.continuations.push_back(parse_uint64(value).value_or(0));
  }
  return marks;
}

}  // namespace

std::string Base::name() const {
  return fmt::format("{}-{:06}-{:020}-{}.zst", is_daily ? "daily" : "base", history, offset,
                     time_ms);
}

std::string journal_prefix(uint64_t history) {
  return fmt::format("{}{:06}-", persistence::kJournalPrefix, history);
}

std::string state_name(uint64_t offset, int64_t time_ms) {
  return fmt::format("{}@{}", offset, time_ms);
}

Status Catalog::load() {
  const auto names = disk.list(directory);
  if (!names) return names.error();
  bases.clear();
  dailies.clear();
  leftovers.clear();
  foreign.clear();
  for (const std::string& name : *names) {  // sorted, so bases come before journals
    Base numbers = numbers_in_name(name);
    numbers.is_daily = name.starts_with("daily-");
    const bool is_journal = name.starts_with(journal_prefix(numbers.history));
    if (name == numbers.name()) {
      (numbers.is_daily ? dailies : bases).push_back(numbers);
    } else if (is_journal && name.ends_with(persistence::kJournalSuffix)) {
      if (std::ranges::count(bases, numbers.history, &Base::history) == 0)
        leftovers.push_back(name);
    } else if (name == numbers.name() + ".part" ||
               (is_journal && name.ends_with(persistence::kTemporarySuffix))) {
      leftovers.push_back(name);
    } else if (name != "LOCK" && name != kMembersFileName && name != kSourceFileName &&
               !name.starts_with(kUsersLogName) && !name.starts_with(kRemoteFileName) &&
               !name.starts_with(kMarksFileName)) {
      foreign.push_back(name);
    }
  }
  marks = read_marks(disk, directory);
  return ok();
}

Status Catalog::save_marks() const {
  persistence::Record record;
  if (marks.flush) record.add("flush", marks.flush->name());
  for (const uint64_t history : marks.continuations) record.add("continuation", history);
  return persistence::replace_record(disk, directory, kMarksFileName, kMarksKind, record);
}

std::vector<KeptBase> Catalog::kept_bases() const {
  std::vector<KeptBase> kept;
  kept.reserve(bases.size());
  for (size_t base = 0; base < bases.size(); ++base)
    kept.push_back({.id = bases[base], .ends_in_gap = ends_in_gap(base)});
  return kept;
}

std::string Catalog::newest_state() const {
  if (bases.empty()) return {};
  persistence::JournalFiles journal = journal_of(bases.back().history);
  int64_t last_ms = bases.back().time_ms;
  Status read = journal.open();
  if (read && journal.end() > bases.back().offset) {
    read = journal.read(journal.end() - 1,
                        [&last_ms](std::string_view /*bytes*/, int64_t ms) { last_ms = ms; });
  }
  return read ? state_name(journal.end(), last_ms) : std::string();
}

std::string Catalog::path_of(const Base& base) const {
  return persistence::join(directory, base.name());
}

persistence::JournalFiles Catalog::journal_of(uint64_t history) const {
  return {disk, directory, journal_prefix(history)};
}

bool is_backup(Disk& disk, const std::string& directory) {
  Catalog catalog{.disk = disk, .directory = directory};
  if (!catalog.load() || std::ranges::count(catalog.foreign, persistence::kIdentityName) > 0)
    return false;
  return !catalog.bases.empty() || !catalog.leftovers.empty();
}

}  // namespace quoris::tools::continuous

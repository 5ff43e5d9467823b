#include "tools/continuous/catalog.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>

#include "persistence/identity.h"
#include "persistence/paths.h"
#include "persistence/segment.h"
#include "tools/continuous/members_file.h"
#include "tools/continuous/users_log.h"

namespace quoris::tools::continuous {

namespace {

std::string journal_prefix(uint64_t history) {
  return fmt::format("{}{:06}-", persistence::kJournalPrefix, history);
}

// Reads the numbers behind the dashes of any name.
Base numbers_in_name(std::string_view name) {
  std::array<uint64_t, 3> numbers{};
  for (uint64_t& number : numbers) {
    name.remove_prefix(name.find('-') + 1);
    std::from_chars(name.data(), name.data() + name.size(), number);
  }
  return {.history = numbers[0], .offset = numbers[1], .time_ms = static_cast<int64_t>(numbers[2])};
}

}  // namespace

std::string Base::name() const {
  return fmt::format("base-{:06}-{:020}-{}.zst", history, offset, time_ms);
}

Status Catalog::load() {
  const auto names = disk.list(directory);
  if (!names) return names.error();
  bases.clear();
  leftovers.clear();
  foreign.clear();
  for (const std::string& name : *names) {  // sorted, so bases come before journals
    const Base numbers = numbers_in_name(name);
    const bool is_journal = name.starts_with(journal_prefix(numbers.history));
    if (name == numbers.name()) {
      bases.push_back(numbers);
    } else if (is_journal && name.ends_with(persistence::kJournalSuffix)) {
      if (std::ranges::count(bases, numbers.history, &Base::history) == 0)
        leftovers.push_back(name);
    } else if (name == numbers.name() + ".part" ||
               (is_journal && name.ends_with(persistence::kTemporarySuffix))) {
      leftovers.push_back(name);
    } else if (name != "LOCK" && name != kMembersFileName && name != kSourceFileName &&
               !name.starts_with(kUsersLogName)) {
      foreign.push_back(name);
    }
  }
  return ok();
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

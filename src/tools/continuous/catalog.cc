#include "tools/continuous/catalog.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>

#include "base/planted.h"
#include "persistence/identity.h"
#include "persistence/paths.h"
#include "persistence/segment.h"
#include "tools/continuous/members_file.h"
#include "tools/continuous/users_log.h"

namespace quoris::tools::continuous {

namespace {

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

std::string journal_prefix(uint64_t history) {
  return fmt::format("{}{:06}-", persistence::kJournalPrefix, history);
}

bool is_held(std::span<const Base> bases, size_t base, int64_t release_ms) {
  if (QUORIS_PLANTED("loss: a backup prunes the state before a gap")) return false;
  return base + 1 < bases.size() && bases[base + 1].history != bases[base].history &&
         bases[base].time_ms != release_ms && bases[base + 1].time_ms > release_ms;
}

int64_t newest_held_ms(std::span<const Base> bases, int64_t release_ms) {
  int64_t time_ms = 0;
  for (size_t base = 0; base < bases.size(); ++base) {
    if (is_held(bases, base, release_ms)) time_ms = std::max(time_ms, bases[base].time_ms);
  }
  return time_ms;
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
               !name.starts_with(kUsersLogName) && !name.starts_with(kRemoteFileName)) {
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

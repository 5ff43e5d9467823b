// Catalog: the files of a continuous backup.
//
//   base-HISTORY-OFFSET-TIME.zst   an archive; TIME is in Unix ms, just after its snapshot began
//   journal-HISTORY-OFFSET.qjnl    see persistence/journal_files.h
//   quoris.members, quoris.source  see members_file.h
//   quoris.users-log               see users_log.h
//   quoris.remote                  see tools/remote/claim.h
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "persistence/journal_files.h"

namespace quoris::tools::continuous {

inline constexpr std::string_view kRemoteFileName = "quoris.remote";

struct Base {
  uint64_t history = 0;
  uint64_t offset = 0;
  int64_t time_ms = 0;

  [[nodiscard]] std::string name() const;

  bool operator==(const Base&) const = default;

  static constexpr FieldList<&Base::history, &Base::offset, &Base::time_ms> kFields{};
};

[[nodiscard]] std::string journal_prefix(uint64_t history);

// The last base before a gap is *held*: with its journal, it may be the only copy of lost data.
// `release_ms` releases it if that is its own time, or if the gap had ended by then.
[[nodiscard]] bool is_held(std::span<const Base> bases, size_t base, int64_t release_ms);

// Returns the time that releases all held bases, or 0 if there is none.
[[nodiscard]] int64_t newest_held_ms(std::span<const Base> bases, int64_t release_ms);

struct Catalog {
  Disk& disk;
  std::string directory;
  std::vector<Base> bases = {};             // the oldest first
  std::vector<std::string> leftovers = {};  // unfinished files, and journals without a base
  std::vector<std::string> foreign = {};

  [[nodiscard]] Status load();
  [[nodiscard]] std::string path_of(const Base& base) const;
  // The files are not yet opened.
  [[nodiscard]] persistence::JournalFiles journal_of(uint64_t history) const;

  // Returns true if the next base belongs to the same history.
  [[nodiscard]] bool is_continued(size_t base) const {
    return base + 1 < bases.size() && bases[base + 1].history == bases[base].history;
  }

  [[nodiscard]] bool ends_in_gap(size_t base) const {
    return base + 1 < bases.size() && !is_continued(base);
  }
};

// Also returns true if the first base is unfinished.
[[nodiscard]] bool is_backup(Disk& disk, const std::string& directory);

}  // namespace quoris::tools::continuous

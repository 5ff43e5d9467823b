// Catalog: the files of a continuous backup.
//
//   base-HISTORY-OFFSET-TIME.zst   an archive; TIME is the source's, just after its snapshot began
//   daily-HISTORY-OFFSET-TIME.zst  a former base, whose journal is gone
//   journal-HISTORY-OFFSET.qjnl    see persistence/journal_files.h
//   quoris.members, quoris.source  see members_file.h
//   quoris.users-log               see users_log.h
//   quoris.marks                   a record with the fields of Marks
//   quoris.remote                  see tools/remote/claim.h
#pragma once

#include <cstdint>
#include <optional>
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
  bool is_daily = false;  // not stored, because its list tells

  [[nodiscard]] std::string name() const;

  bool operator==(const Base&) const = default;

  static constexpr FieldList<&Base::history, &Base::offset, &Base::time_ms> kFields{};
};

[[nodiscard]] std::string journal_prefix(uint64_t history);

// Names the state at the end of a journal. A restore leaves this name in its target, so that the
// target's backup can continue from there.
[[nodiscard]] std::string state_name(uint64_t offset, int64_t time_ms);

struct KeptBase {
  Base id = {};
  bool ends_in_gap = false;  // a base follows that its journal doesn't reach
};

// What the retention must know besides the bases.
struct Marks {
  std::optional<Base> flush = std::nullopt;  // a position shortly before the last one
  std::vector<uint64_t> continuations = {};  // histories that began with a restore of the last
};

struct Catalog {
  Disk& disk;
  std::string directory;
  std::vector<Base> bases = {};    // the oldest first
  std::vector<Base> dailies = {};  // likewise
  Marks marks = {};
  std::vector<std::string> leftovers = {};  // unfinished files, and journals without a base
  std::vector<std::string> foreign = {};

  [[nodiscard]] Status load();
  [[nodiscard]] Status save_marks() const;
  [[nodiscard]] std::vector<KeptBase> kept_bases() const;
  // Returns the state_name() of the end of the last journal; an empty one if that is unreadable.
  [[nodiscard]] std::string newest_state() const;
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

// Index: all that one writer has uploaded. docs/internals/remote-backups.md has the layout.
//
//   index/WRITER.TIME          an index; the newest readable one counts
//   WRITER/KIND-RANDOM/NUMBER  a piece of a base, of a journal, or with the changes of users
//
// The structs are stored (base/field_codec.h), so a change of their fields needs a new layout.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/env.h"
#include "base/fields.h"
#include "tools/common/sinks.h"
#include "tools/continuous/catalog.h"
#include "tools/remote/object_store.h"

namespace quoris::tools::remote {

inline constexpr std::string_view kContinuousWriter = "continuous";
inline constexpr std::string_view kSingleWriter = "single";

// Consecutive pieces of one folder, which hold a range of a base or of the replication stream.
struct Run {
  std::string folder = {};
  uint64_t first = 0;  // the number of its first piece
  uint64_t count = 0;
  uint64_t begin = 0;
  uint64_t end = 0;
  int64_t begin_ms = 0;  // when the first and the last byte of a journal arrived
  int64_t end_ms = 0;

  [[nodiscard]] std::string piece(uint64_t index) const;

  // Takes in `next` if that continues this run.
  bool absorb(const Run& next);

  static constexpr FieldList<&Run::folder, &Run::first, &Run::count, &Run::begin, &Run::end,
                             &Run::begin_ms, &Run::end_ms>
      kFields{};
};

struct StoredBase {
  continuous::Base id = {};
  uint64_t size = 0;
  std::vector<Run> runs = {};
  Run users = {};  // no piece, or one with quoris.users-log

  [[nodiscard]] uint64_t uploaded() const { return runs.empty() ? 0 : runs.back().end; }

  static constexpr FieldList<&StoredBase::id, &StoredBase::size, &StoredBase::runs,
                             &StoredBase::users>
      kFields{};
};

// An unbroken journal with its bases. A single backup has one base and no journal.
struct Chain {
  std::vector<StoredBase> bases = {};  // the oldest first
  std::vector<Run> journal = {};
  uint64_t end = 0;
  bool is_closed = false;  // the journal won't grow

  [[nodiscard]] bool is_restorable(const StoredBase& base) const;
  // Returns the time of the last state, or nothing if no base is restorable.
  [[nodiscard]] std::optional<int64_t> end_ms() const;

  static constexpr FieldList<&Chain::bases, &Chain::journal, &Chain::end, &Chain::is_closed>
      kFields{};
};

struct Index {
  int64_t interval_ms = 0;               // between the writer's indexes
  std::vector<std::string> source = {};  // its cluster id and node ids; none for a Redis
  std::vector<Chain> chains = {};        // the oldest first; a gap lies between two of them
  std::string writer = {};               // this and the time are in the name
  int64_t time_ms = 0;

  [[nodiscard]] std::string name() const;

  [[nodiscard]] bool is_single() const { return writer.starts_with(kSingleWriter); }

  [[nodiscard]] std::optional<int64_t> end_ms() const;

  static constexpr FieldList<&Index::interval_ms, &Index::source, &Index::chains> kFields{};
};

// Single backups know of no gaps, so a base of less than half the size stands for one.
[[nodiscard]] inline bool suggests_loss(uint64_t earlier_bytes, uint64_t later_bytes) {
  return earlier_bytes > 2 * later_bytes;
}

// Returns "KIND-TIME-RANDOM".
[[nodiscard]] std::string new_writer(std::string_view kind, int64_t now_ms, Rng& rng);
// Returns the time in a writer's name, or nothing if this is no writer of that kind.
[[nodiscard]] std::optional<int64_t> writer_start_ms(std::string_view name, std::string_view kind);
[[nodiscard]] std::string_view writer_of(std::string_view index_name);

// Returns a run without pieces, in a folder that was never used.
[[nodiscard]] Run new_run(const Index& index, std::string_view kind, Rng& rng);

// Returns the names of all indexes, in the order of their writers and then of their times.
[[nodiscard]] Result<std::vector<std::string>> list_indexes(ObjectStore& store);

// Returns the newest readable index of each writer. `skip` hears of each newer one.
[[nodiscard]] Result<std::vector<Index>> read_indexes(ObjectStore& store, const LineSink& skip);

[[nodiscard]] Status write_index(ObjectStore& store, const Index& index);

// Removes the indexes of the writers for which `is_unneeded` holds, and then their pieces.
[[nodiscard]] Status remove_writers(ObjectStore& store,
                                    const std::function<bool(std::string_view)>& is_unneeded);

// Errors: invalid_argument if it doesn't encrypt.
[[nodiscard]] Status require_encryption(ObjectStore& store);

// Returns the error for a remote without a readable index.
[[nodiscard]] Error empty_remote(const ObjectStore& store, std::string_view advice);

}  // namespace quoris::tools::remote

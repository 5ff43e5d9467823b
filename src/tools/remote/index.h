// Index: all that one writer has uploaded. docs/internals/remote-backups.md has the layout.
//
//   index/WRITER.NUMBER        an index; the newest readable one counts
//   WRITER/KIND-RANDOM/NUMBER  a piece of a base, of a journal, or with users and settings
//
// The structs are stored (base/field_codec.h), so a change of their fields needs a new layout.
#pragma once

#include <cstdint>
#include <functional>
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

inline constexpr std::string_view kIndexFolder = "index/";
inline constexpr std::string_view kContinuousWriter = "continuous";
inline constexpr std::string_view kSingleWriter = "single";

// Consecutive pieces of one folder, which hold a range of a base or of the replication stream.
struct Run {
  std::string folder = {};
  uint64_t first = 0;  // the number of its first piece
  uint64_t count = 0;
  uint64_t begin = 0;
  uint64_t end = 0;
  int64_t begin_ms = 0;  // the source's times of the first and the last byte of a journal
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
  // Returns the newest restorable base, or null.
  [[nodiscard]] const StoredBase* newest_base() const;
  // Returns the time of the last state, or nothing if no base is restorable.
  [[nodiscard]] std::optional<int64_t> end_ms() const;

  static constexpr FieldList<&Chain::bases, &Chain::journal, &Chain::end, &Chain::is_closed>
      kFields{};
};

struct Index {
  int64_t silence_ms = 0;                // a running writer's next index follows within this time
  std::vector<std::string> source = {};  // its cluster id and node ids; none for a Redis
  std::vector<Chain> chains = {};        // the oldest first; a gap lies between two of them
  // Layout 1 ends here.
  std::vector<StoredBase> dailies = {};  // bases without a journal, the oldest first
  std::string stream_id = {};            // the position of the newest state, if it is known
  uint64_t stream_offset = 0;
  int64_t state_number = 0;            // of the first index that had the newest state
  std::vector<std::string> seen = {};  // the other writers' newest indexes before that state
  std::string predecessor = {};        // the writer of the lost site that this one continues
  int64_t continued_ms = 0;
  // These two are in the name. The number grows, and begins at the time of the first state.
  std::string writer = {};
  int64_t number = 0;
  bool is_layout_1 = false;

  [[nodiscard]] std::string name() const;

  [[nodiscard]] bool is_single() const { return writer.starts_with(kSingleWriter); }

  // These describe the newest restorable state. Without one, they are null or empty.
  [[nodiscard]] const Chain* newest_chain() const;
  [[nodiscard]] std::optional<int64_t> end_ms() const;
  [[nodiscard]] std::string state_name() const;

  static constexpr FieldList<&Index::silence_ms, &Index::source, &Index::chains, &Index::dailies,
                             &Index::stream_id, &Index::stream_offset, &Index::state_number,
                             &Index::seen, &Index::predecessor, &Index::continued_ms>
      kFields{};
};

// Single backups know of no gaps, so a base of less than half the size stands for one.
[[nodiscard]] inline bool suggests_loss(uint64_t earlier_bytes, uint64_t later_bytes) {
  return earlier_bytes > 2 * later_bytes;
}

// Returns "KIND-TIME-RANDOM".
[[nodiscard]] std::string new_writer(std::string_view kind, int64_t now_ms, Rng& rng);
// Returns the time in a writer's name, or nothing if this is no writer of that kind.
[[nodiscard]] std::optional<int64_t> writer_start_ms(std::string_view name, std::string_view kind);
// Takes the name of an index, a piece or a folder.
[[nodiscard]] std::string_view writer_of(std::string_view name);
// Returns nothing unless this is the name of an index.
[[nodiscard]] std::optional<int64_t> number_of(std::string_view name);

// Returns a run without pieces, in a folder that was never used.
[[nodiscard]] Run new_run(const Index& index, std::string_view kind, Rng& rng);

// Returns the name of each writer's newest index.
[[nodiscard]] std::vector<std::string> newest_index_names(const Listing& files);

// The newest intact index of each writer.
struct Indexes {
  std::vector<Index> readable = {};
  std::vector<std::string> archived = {};  // names

  [[nodiscard]] bool empty() const { return readable.empty() && archived.empty(); }
};

// `skip` hears of each newer index that is damaged.
[[nodiscard]] Result<Indexes> read_indexes(ObjectStore& store, const Listing& files,
                                           const LineSink& skip);
void warn_of_archived(const Indexes& indexes, const LineSink& print);

[[nodiscard]] Status write_index(ObjectStore& store, const Index& index);

// Removes up to `count_max` of the files for which `is_unneeded` holds, the indexes first, and such
// folders if they are empty. A key that can't delete costs one request.
[[nodiscard]] Status remove_files(ObjectStore& store, const Listing& files, size_t count_max,
                                  const std::function<bool(std::string_view)>& is_unneeded);

// Errors: invalid_argument if the store doesn't encrypt.
[[nodiscard]] Result<StoreSetup> check_setup(ObjectStore& store, bool may_be_plain,
                                             const LineSink& print);

// Decides whether a remote that shows no index may be started. Errors: not_found without --init,
// invalid_argument.
[[nodiscard]] Status check_new_remote(ObjectStore& store, const StoreSetup& setup, bool has_init);

// Returns the error for a remote without a readable index.
[[nodiscard]] Error empty_remote(const ObjectStore& store, std::string_view advice);

}  // namespace quoris::tools::remote

// Installation: applies the staged batches of a resync in slices, and atomically across a crash.
//
// Until a resync ends, the old data may hold the last copy of an acknowledged write. So the batches
// are first made durable: in an installation file or, if they fit in memory, as *notes*, which are
// logged records outside the replica's data. Then a commit record, the *promise*, is logged. From
// then on the replica counts as having its target state, and a restart resumes the work (find()).
//
// New keys don't pile up beside the old ones. When memory grows, later removals are applied early.
// When none is left and the node is full, the installation waits for those of other partitions.
// docs/internals/repair.md, "Staging".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/fields.h"
#include "cluster/data/replica/replica_store.h"
#include "cluster/data/staging/discard_saver.h"
#include "cluster/data/staging/installation_file.h"

namespace quoris::data {

class Installation {
 public:
  // `target` is the state that the replica has once all `batches` are applied.
  // A `saver` does its work first. REQUIRES: `batches` is not empty.
  Installation(ReplicaStore& replica_store, StagingArea& area, PartitionIndex index,
               ReplicaState target, std::unique_ptr<StagedBatches> batches,
               std::unique_ptr<DiscardSaver> saver = nullptr);

  enum class State : uint8_t { going_on, waiting, through, failed };

  // Returns true while other installations hold all permits to write a file. Hundreds may be
  // queued, and each is asked in every turn.
  [[nodiscard]] bool is_queued() const;

  // Saves or applies the next batch, and persists the replica's `state` with it. A failure before
  // the commit record leaves the replica unchanged. A later one leaves it partial.
  [[nodiscard]] State step(ReplicaState& state, int64_t now_ms);

  // Returns how many bytes the last step has written to the file, if it has changed no keys.
  [[nodiscard]] std::optional<size_t> file_only_bytes() const { return file_only_bytes_; }

  // Returns the size of the batch that the last step has applied, or 0.
  [[nodiscard]] size_t applied_bytes() const { return applied_bytes_; }

  // Returns true once the commit record is logged. From then on the installation has to finish.
  [[nodiscard]] bool is_promised() const { return is_promised_; }

  // Returns true while old keys may remain to be removed.
  [[nodiscard]] bool has_removals() const { return !is_promised_ || removed_ < promise_.end; }

  [[nodiscard]] const ReplicaState& target() const { return promise_.target; }

  // Returns the name of the committed installation file, or an empty string.
  [[nodiscard]] const std::string& file() const { return promise_.file; }

  // Logs the commit record again with another target state. REQUIRES: is_promised().
  void promise(const ReplicaState& target, int64_t now_ms);

  // Drops the remaining batches. If the commit record was already logged, the replica is partial.
  void abandon();

  // Returns the committed installation that a restart has interrupted. If there is none, deletes
  // any notes and returns null.
  [[nodiscard]] static std::unique_ptr<Installation> find(ReplicaStore& replica_store,
                                                          StagingArea& area, PartitionIndex index);

 private:
  // A batch's position is its offset in the file, or its note's number minus one.
  struct Promise {
    ReplicaState target;
    uint64_t end = 0;
    uint64_t next = 0;  // the position of the first batch that is not applied yet
    std::string file = {};

    // A note is deleted when it is applied, so `next` need not be stored.
    static constexpr FieldList<&Promise::target, &Promise::end> kFields{};
  };

  struct FilePromise : Promise {
    static constexpr FieldList<&Promise::target, &Promise::end, &Promise::next, &Promise::file>
        kFields{};
  };

  [[nodiscard]] State save_discarded();
  [[nodiscard]] State write_note(ReplicaState& state, int64_t now_ms);
  [[nodiscard]] State write_file(ReplicaState& state, int64_t now_ms);
  [[nodiscard]] State commit(ReplicaState& state, int64_t now_ms);
  void keep_promise(int64_t now_ms);
  [[nodiscard]] State install(ReplicaState& state, int64_t now_ms);
  [[nodiscard]] Result<InstallationRecord> read(uint64_t position, bool removals_only);
  [[nodiscard]] State on_read_error(const Error& error);
  [[nodiscard]] State fail(const Error& error);
  void drop_batches();

  ReplicaStore& replica_store_;
  StagingArea& area_;
  PartitionIndex index_;
  Promise promise_;
  std::unique_ptr<StagedBatches> batches_;  // null after the commit
  std::unique_ptr<DiscardSaver> saver_;     // null once nothing is left to save
  bool uses_file_;
  std::unique_ptr<InstallationWriter> writer_;
  std::vector<StagedKind> note_kinds_;  // unknown after a restart
  Tally note_memory_;
  uint64_t removed_ = 0;  // all removals before this position are applied
  size_t old_memory_;     // of the partition's keys
  std::optional<uint64_t> unreadable_since_us_;
  std::optional<size_t> file_only_bytes_;
  bool is_promised_ = false;
  uint32_t applied_bytes_ = 0;
};

}  // namespace quoris::data

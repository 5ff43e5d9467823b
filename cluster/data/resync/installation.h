// StagedBatches and Installation: hold the data of a resync, and then apply it atomically.
//
// Until a resync ends, the old data may hold the last copy of an acknowledged write. So the new
// data is staged, in batches of a bounded size. A single batch is applied as one batch of the log.
// Several would stall the node, and are installed in slices. Each is first logged as a *note*, a
// record outside the replica's data. Then a commit record, the *promise*, commits the installation:
// from then on the replica counts as having its target state, and a restart resumes the work
// (find()).
//
// All writes go through ReplicaStore.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/fields.h"
#include "cluster/data/replica/replica_store.h"
#include "persistence/mutation_codec.h"

namespace quoris::data {

class StagedBatches {
 public:
  // A new batch is started when the current one reaches `batch_bytes`.
  explicit StagedBatches(size_t batch_bytes) : batch_bytes_(batch_bytes) {}

  void add(std::span<const store::Mutation> mutations);

  [[nodiscard]] std::vector<std::string> take() { return std::move(batches_); }

  // Returns the bytes of all batches.
  [[nodiscard]] size_t size() const { return bytes_; }

 private:
  size_t batch_bytes_;
  size_t bytes_ = 0;
  std::vector<std::string> batches_;
  persistence::MutationEncoder encoder_;  // encodes the last batch
};

class Installation {
 public:
  // `target` is the state that the replica has once all `batches` are applied.
  Installation(ReplicaStore& replica_store, PartitionIndex index, ReplicaState target,
               std::vector<std::string> batches);

  enum class State : uint8_t { going_on, through, failed };

  // Logs or applies the next batch, and persists the replica's `state` with it. A failure before
  // the commit record leaves the replica unchanged. A later one leaves it partial.
  [[nodiscard]] State step(ReplicaState& state, int64_t now_ms);

  // Returns true once the commit record is logged. From then on the installation has to finish.
  [[nodiscard]] bool is_promised() const { return is_promised_; }

  [[nodiscard]] const ReplicaState& target() const { return promise_.target; }

  // Logs the commit record again with another target state. REQUIRES: is_promised().
  void promise(const ReplicaState& target, int64_t now_ms);

  // Drops the remaining batches. If the commit record was already logged, the replica is partial.
  void abandon();

  // Returns the bytes that remain to be applied.
  [[nodiscard]] size_t size() const { return bytes_; }

  // Returns the committed installation that a restart has interrupted. If there is none, deletes
  // any staged batches and returns null.
  [[nodiscard]] static std::unique_ptr<Installation> find(ReplicaStore& replica_store,
                                                          PartitionIndex index);

 private:
  struct Promise {
    ReplicaState target;
    uint64_t notes = 0;  // the number of staged batches, which are numbered from 1

    static constexpr FieldList<&Promise::target, &Promise::notes> kFields{};
  };

  [[nodiscard]] State write_note(ReplicaState& state, int64_t now_ms);
  void keep_promise(int64_t now_ms);
  [[nodiscard]] State install_note(ReplicaState& state, int64_t now_ms);
  void drop_notes(uint64_t from, uint64_t until);

  ReplicaStore& replica_store_;
  PartitionIndex index_;
  Promise promise_;
  std::vector<std::string> batches_;
  size_t bytes_ = 0;
  uint64_t written_ = 0;
  uint64_t installed_ = 0;
  bool is_promised_ = false;
};

}  // namespace quoris::data

// Aside and Installation: what a walk brings to a copy that has a place, and how it gets in.
//
// Until a walk is through, the old copy may be the last one that holds an answered write. So what
// comes is kept aside, in batches of a bounded size. A single one goes into the copy as one batch
// of the log. More of them would hold up the node, and go in by slices: first each is written into
// the log, as a note beside the copy; then a last note promises the rest, and from that moment on
// the copy counts as what it will be: a start that finds the promise keeps it (find()).
//
// Pure but for ReplicaStore.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/fields.h"
#include "cluster/data/replica_store.h"
#include "persistence/mutation_codec.h"

namespace quoris::data {

class StagedBatches {
 public:
  // A batch is full when it has so many bytes.
  explicit StagedBatches(size_t batch_bytes) : batch_bytes_(batch_bytes) {}

  void add(std::span<const store::Mutation> mutations);

  [[nodiscard]] std::vector<std::string> take() { return std::move(batches_); }

  // Of all batches, in bytes.
  [[nodiscard]] size_t size() const { return bytes_; }

 private:
  size_t batch_bytes_;
  size_t bytes_ = 0;
  std::vector<std::string> batches_;
  persistence::MutationEncoder encoder_;  // of the last one
};

class Installation {
 public:
  // The copy is to have what `target` says once `batches` are in it.
  Installation(ReplicaStore& replica_store, PartitionIndex index, ReplicaState target,
               std::vector<std::string> batches);

  enum class State : uint8_t { going_on, through, failed };

  // One batch further. `mark`: the copy's, which is kept with it. After a failure the copy is
  // partial, or as it was if nothing was promised.
  [[nodiscard]] State step(ReplicaState& state, int64_t now_ms);

  // The old copy is there no more: the next one has to come to its end.
  [[nodiscard]] bool is_promised() const { return is_promised_; }

  // What the copy is to have.
  [[nodiscard]] const ReplicaState& target() const { return promise_.target; }

  // The same values, but something else is known of them. REQUIRES: is_promised().
  void promise(const ReplicaState& target, int64_t now_ms);

  // Drops what is still to be put in. The old copy is as it was if nothing was promised; else what
  // is there is of no use.
  void abandon();

  // What is still to be put in, in bytes: here, or in notes.
  [[nodiscard]] size_t size() const { return bytes_; }

  // What a start has found half done, for step() to go on with. Null: nothing is promised, and what
  // there was beside the copy is dropped.
  [[nodiscard]] static std::unique_ptr<Installation> find(ReplicaStore& replica_store,
                                                          PartitionIndex index);

 private:
  struct Promise {
    ReplicaState target;
    uint64_t notes = 0;  // numbered from 1 on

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

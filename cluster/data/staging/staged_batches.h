// StagedBatches: the mutations that a resync has received and not applied yet, in batches of a
// bounded size.
//
// The removals of old keys have batches of their own. No earlier mutation of the resync touches
// those keys, so such a batch may also be applied ahead of its turn, to free memory.
// Invariant: the mutations of one key and version are in one batch. So an interrupted installation
// never leaves half a value under the version of the whole.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <vector>

#include "cluster/data/staging/spill_queue.h"
#include "persistence/mutation_codec.h"

namespace quoris::data {

// Persisted in installation files: never renumber.
enum class StagedKind : uint8_t { writes = 0, removals = 1 };

struct StagedBatch {
  StagedKind kind = StagedKind::writes;
  std::string bytes;
};

class StagedBatches {
 public:
  explicit StagedBatches(StagingArea& area) : area_(area), queue_(area) { area.attach(memory_); }

  // After any error, data is missing and this object must be dropped.
  [[nodiscard]] Status add(StagedKind kind, std::span<const store::Mutation> mutations);
  // REQUIRES: !empty().
  [[nodiscard]] Result<StagedBatch> pop();
  // Returns copies of the first batches, until they have `bytes`.
  [[nodiscard]] Result<std::vector<std::string>> peek(size_t bytes) const;

  // Returns the number of batches, without those that are still being filled.
  [[nodiscard]] size_t count() const { return queue_.size(); }

  // Returns a copy of a batch. REQUIRES: index < count().
  [[nodiscard]] Result<StagedBatch> at(size_t index) const;

  [[nodiscard]] bool empty() const { return bytes() == 0; }

  [[nodiscard]] uint64_t bytes() const {
    return queue_.bytes() + removals_.bytes.size() + writes_.bytes.size();
  }

  // Returns true if there is little enough to apply in one step.
  [[nodiscard]] bool is_small() const { return queue_.size() == 0; }

  [[nodiscard]] bool fits_in_memory() const { return !queue_.has_spilled() && area_.fits(0); }

  // Queues the batches that are being filled.
  [[nodiscard]] Status close();

 private:
  struct OpenBatch {
    std::string bytes;
    size_t mutations = 0;
    persistence::MutationEncoder encoder;
  };

  [[nodiscard]] OpenBatch& open(StagedKind kind) {
    return kind == StagedKind::removals ? removals_ : writes_;
  }

  [[nodiscard]] std::string take_open(StagedKind kind);

  StagingArea& area_;
  SpillQueue queue_;
  std::deque<StagedKind> kinds_;  // of the queued batches
  OpenBatch removals_;
  OpenBatch writes_;
  Tally memory_;  // of the open batches
};

}  // namespace quoris::data

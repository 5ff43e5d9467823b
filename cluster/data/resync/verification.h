// Verification: the primary's part in making a refilled replica an independent witness.
//
// A resync copies values as the sender has them, corrupt or not. So a replica with such copies is
// *unverified*, and its vote doesn't help to outvote another replica (primary/read_repair.h). That
// ends when one scrub pass has found the same values on all replicas.
// docs/internals/repair.md, "Anti-entropy".
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/data/primary/read_repair.h"

namespace quoris::data {

class Verification {
 public:
  Verification(Context& context, PartitionIndex index, Replica& replica,
               const topology::Partition& entry, const Progress& progress, ReadRepair& read_repair)
      : context_(context),
        index_(index),
        replica_(replica),
        entry_(entry),
        progress_(progress),
        read_repair_(read_repair) {}

  // Returns true if a replica is unverified, and the scrub should make a pass for it now.
  [[nodiscard]] bool is_due() const;
  // Returns the other nodes that have a replica, or are getting one.
  [[nodiscard]] std::vector<NodeNumber> others() const;
  // Called when all of others() were sent the hashes of the whole partition.
  void end_pass();
  void on_message(NodeNumber from, const ScrubPass& message);

 private:
  [[nodiscard]] bool is_needed() const;
  void send(ScrubPass::Step step) const;
  void confirm();

  Context& context_;
  PartitionIndex index_;
  Replica& replica_;
  const topology::Partition& entry_;
  const Progress& progress_;
  ReadRepair& read_repair_;
  bool is_requested_ = false;
  uint64_t pass_ = 0;
  uint64_t ended_us_ = 0;
  std::vector<NodeNumber> awaited_;  // they have not agreed with the last pass
};

}  // namespace quoris::data

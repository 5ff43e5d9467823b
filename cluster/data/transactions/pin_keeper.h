// PinKeeper: decides which partitions are pinned to the sequencer's nodes (topology/pins.h), and
// for how long a transaction waits for such a move.
//
// Pins never affect safety: the sequencer uses a local value only if it has the granted version.
// Only the pins themselves are in the map. A new sequencer counts each as just used.
// docs/internals/transactions.md, "Pins".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "cluster/data/context.h"
#include "cluster/data/transactions/transaction_queue.h"
#include "cluster/topology/pins.h"

namespace quoris::data {

// Returns true if the map lists this node as a replica of the partition.
[[nodiscard]] bool has_local_replica(const Context& context, PartitionIndex partition);

class PinKeeper {
 public:
  // More pins would let the sequencer's nodes take a large part of all data.
  static constexpr size_t kPinsMax = 16;

  PinKeeper(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // Asks for a local replica of a partition that holds `bytes`.
  void request(PartitionIndex partition, uint64_t bytes);
  // Keeps the partition's pin, if it has one, from expiring.
  void renew(PartitionIndex partition);

  [[nodiscard]] bool is_pinned(PartitionIndex partition) const {
    return used_us_.contains(partition);
  }

  // Returns true while the transaction waits for replicas. Fails it if they will not arrive.
  [[nodiscard]] bool delays(Transaction& transaction);

  [[nodiscard]] bool has_requests() const { return !requests_.empty(); }

  // Proposes changes of the pins. REQUIRES: this node is the sequencer.
  void tick();
  // Called when this node stops being the sequencer.
  void reset();

 private:
  struct PinRequest {
    uint64_t bytes = 0;
    uint64_t asked_us = 0;
    std::string refusal;  // why the partition cannot be pinned at present, or empty
  };

  enum class Room : uint8_t { enough, lacking, unknown };

  void expire(topology::Pins& pins);
  void watch_moves(topology::Pins& pins);
  // Adds the pin if that is possible now. Returns the reason if waiting would not help.
  [[nodiscard]] std::string try_to_pin(PartitionIndex partition, uint64_t bytes,
                                       topology::Pins& pins);
  // Drops an idle pin if the limit is reached.
  [[nodiscard]] Room make_room(topology::Pins& pins);
  // Removes the pin if the nodes have room for the rebalancing that would follow.
  [[nodiscard]] Room release(PartitionIndex partition, topology::Pins& pins);
  [[nodiscard]] Room room_for_rebalancing(const topology::Pins& pins) const;
  [[nodiscard]] uint64_t estimated_bytes(PartitionIndex partition,
                                         const topology::Pins& pins) const;
  [[nodiscard]] Room room_at(NodeNumber node, uint64_t bytes) const;

  Context& context_;
  const Partitions& partitions_;
  std::map<PartitionIndex, PinRequest> requests_;
  std::map<PartitionIndex, uint64_t> used_us_;  // of each pin
  // The pins that stay for lack of memory, and when each is checked again.
  std::map<PartitionIndex, uint64_t> kept_until_us_;
  uint64_t next_release_us_ = 0;  // from then on the nodes' memory reports include all moves
  uint64_t next_proposal_us_ = 0;
  uint64_t memory_known_us_ = 0;  // from then on the nodes' memory reports include all pins
};

}  // namespace quoris::data

// ReadRounds: confirms for reads at QUORUM that no newer epoch exists.
//
// All reads of a turn share one round. At the end of the turn every peer is asked for the version
// of its map; an answer confirms the round unless it names a map that this node lacks.
// Pure. docs/protocol.md, "Replies".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "cluster/data/messages.h"
#include "cluster/data/partition_set.h"

namespace quoris::data {

class ReadRounds {
 public:
  explicit ReadRounds(uint16_t partitions) : waiting_(partitions) {}

  // Returns the round that confirms the reads of this turn.
  [[nodiscard]] uint64_t join(PartitionIndex partition) {
    waiting_.add(partition);
    if (!std::exchange(is_open_, true)) ++round_;
    return round_;
  }

  // The partition still waits for an earlier round.
  void await(PartitionIndex partition) { waiting_.add(partition); }

  // Ends the turn. Returns the request to send to all peers, if a read has joined.
  [[nodiscard]] std::optional<MapCheckRequest> close() {
    if (!std::exchange(is_open_, false)) return std::nullopt;
    return MapCheckRequest{.round = round_};
  }

  // Adds the partitions that may now have replies to release to `woken`.
  void on_confirmation(NodeNumber from, const MapCheckReply& confirmation, PartitionSet& woken) {
    if (confirmation.round == 0) return;  // round 0 only asks for a sign of life
    confirmed_[from] = confirmation;
    waiting_.take([&woken](PartitionIndex index) { woken.add(index); });
  }

  void on_restart(NodeNumber node) { confirmed_.erase(node); }

  // `map`: the version that this node has applied.
  [[nodiscard]] bool has_confirmed(NodeNumber node, uint64_t round, LogIndex map) const {
    const auto found = confirmed_.find(node);
    return found != confirmed_.end() && found->second.round >= round && found->second.map <= map;
  }

 private:
  PartitionSet waiting_;
  std::map<NodeNumber, MapCheckReply> confirmed_;
  uint64_t round_ = 0;
  bool is_open_ = false;
};

}  // namespace quoris::data

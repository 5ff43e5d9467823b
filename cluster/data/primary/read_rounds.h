// ReadRounds: confirms for reads at QUORUM that no newer epoch exists.
//
// All reads of an event loop turn share one round. At the end of the turn the other replicas are
// asked for the versions of their maps; an answer confirms the round unless it names a map that
// this node lacks. Pure. docs/internals/protocol.md, "Replies".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "cluster/data/partition_set.h"
#include "cluster/data/transport/messages.h"

namespace quoris::data {

class ReadRounds {
 public:
  explicit ReadRounds(uint16_t partitions) : waiting_(partitions) {}

  // Adds a read to the current round of map checks, and returns the round's number.
  [[nodiscard]] uint64_t join() {
    if (!std::exchange(is_open_, true)) ++round_;
    return round_;
  }

  // Like join(), and also makes the partition recheck its waiting replies at each confirmation.
  [[nodiscard]] uint64_t join(PartitionIndex partition) {
    waiting_.add(partition);
    return join();
  }

  // Registers a partition whose reads still wait for an earlier round to be confirmed.
  void await(PartitionIndex partition) { waiting_.add(partition); }

  // Ends the round. Returns the request that asks peers for their map version, if a read waits.
  [[nodiscard]] std::optional<MapCheckRequest> close() {
    if (!std::exchange(is_open_, false)) return std::nullopt;
    return MapCheckRequest{.round = round_};
  }

  // Records a peer's reply, and adds the partitions whose reads may now be answered to `woken`.
  void on_confirmation(NodeNumber from, const MapCheckReply& confirmation, PartitionSet& woken) {
    if (confirmation.round == 0) return;  // round 0 is only a ping
    confirmed_[from] = confirmation;
    waiting_.take([&woken](PartitionIndex index) { woken.add(index); });
  }

  void on_restart(NodeNumber node) { confirmed_.erase(node); }

  // Returns true if the node has answered `round` and knows no map newer than version `map`.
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

// Takeover: how a new primary finds the replica that has every acknowledged write.
//
// It collects the positions of a majority. The highest one wins; if another node has it, that node
// first resyncs this one. A replica that may have lost acknowledged writes counts only if a
// complete one covers them.
// docs/protocol.md, "Takeover".
#pragma once

#include <cstdint>
#include <map>

#include "cluster/data/replica.h"

namespace quoris::data {

class Takeover {
 public:
  enum class Phase : uint8_t {
    gathering,  // the positions of the replicas
    fetching,   // from the node with the highest position
    complete,   // this node's replica is the one to lead with
  };

  Takeover(Context& context, PartitionIndex index, Replica& replica,
           const topology::Partition& entry)
      : context_(context), index_(index), replica_(replica), entry_(entry) {}

  [[nodiscard]] Phase phase() const { return phase_; }

  // What each replica last said about itself in this epoch.
  [[nodiscard]] const std::map<NodeNumber, PositionReport>& position_reports() const {
    return position_reports_;
  }

  // The takeover waits, and a replica that has answered may have lost acknowledged writes.
  [[nodiscard]] bool is_held_by_damage() const;

  void on_position_report(NodeNumber from, const PositionReport& message) {
    position_reports_[from] = message;
  }

  void on_fetched();
  void on_restart(NodeNumber node);
  // Gives up a fetch that makes no progress.
  void tick();
  // Moves on to the next phase if enough replicas have answered.
  void decide();

 private:
  // The best replica among those that answered, and whether they are enough.
  struct Choice {
    NodeNumber best{0};
    Position position;
    size_t counted = 0;  // towards a majority
    size_t answered = 0;
    size_t lacking = 0;
    size_t removed = 0;  // did not answer; removed, but not given up
    size_t sure = 0;     // answered, and acknowledged nothing that the best one lacks
    size_t damaged = 0;  // answered, and may have lost what they acknowledged
  };

  [[nodiscard]] Choice choose(bool with_truncated) const;
  [[nodiscard]] bool can_skip_removed(const Choice& choice) const;
  void choose_the_rest(size_t lacking);
  void take(const Choice& choice);

  Context& context_;
  PartitionIndex index_;
  Replica& replica_;
  const topology::Partition& entry_;
  Phase phase_ = Phase::gathering;
  std::map<NodeNumber, PositionReport> position_reports_;
  NodeNumber source_{0};  // of the fetch
  unsigned failed_fetches_ = 0;
};

}  // namespace quoris::data

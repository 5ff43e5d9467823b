// Takeover: how a new primary finds the replica that has every acknowledged write.
//
// It collects the positions of a majority. The highest one wins; if another node has it, that node
// first resyncs this one. A replica that may have lost acknowledged writes counts only if a
// complete one covers them. A majority that needs an unconfirmed replica waits for all the others
// until that replica's deadline.
//
// A primary that has restarted has no result table. It prefers a replica with one, even if it must
// discard changes of its own for that, but only changes that no client was told of.
// docs/internals/protocol.md, "Takeover".
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "cluster/data/replica/replica.h"
#include "cluster/topology/losses.h"

namespace quoris::data {

class Takeover {
 public:
  enum class Phase : uint8_t {
    gathering,  // collecting the positions of the replicas
    fetching,   // copying the data of the node with the highest position
    complete,   // this node's replica is up to date, so the epoch can begin
  };

  Takeover(Context& context, PartitionIndex index, Replica& replica,
           const topology::Partition& entry)
      : context_(context), index_(index), replica_(replica), entry_(entry) {}

  [[nodiscard]] Phase phase() const { return phase_; }

  // Returns the latest position report of each replica in this epoch.
  [[nodiscard]] const std::map<NodeNumber, PositionReport>& position_reports() const {
    return position_reports_;
  }

  // Returns true if the takeover is waiting, and a replica that has answered may have lost
  // acknowledged writes.
  [[nodiscard]] bool is_held_by_damage() const;

  // REQUIRES: the phase is `complete`, and the replica has not begun the epoch.
  [[nodiscard]] member::Continuity continuity() const;

  void on_position_report(NodeNumber from, const PositionReport& message) {
    position_reports_[from] = message;
  }

  void on_fetched();
  void on_restart(NodeNumber node);
  // Abandons copying from another replica if that makes no progress. Proposes another primary if
  // the copy takes long, and a majority could serve without this node.
  void tick();
  // Moves on to the next phase if enough replicas have answered.
  void decide();

 private:
  // The most up-to-date replica among those that answered, and the counts that decide a quorum.
  struct Choice {
    NodeNumber best{0};
    Position position;
    size_t counted = 0;      // replicas that count towards the majority
    size_t unconfirmed = 0;  // those of them that have not been in sync since a power cut
    size_t awaiting = 0;     // those unconfirmed ones whose deadline has not passed
    size_t answered = 0;
    size_t lacking = 0;
    size_t removed = 0;  // replicas that did not answer and were removed without FORCE
    size_t sure = 0;     // replicas that acknowledged nothing that the best one lacks
    size_t damaged = 0;  // replicas that may have lost acknowledged writes
  };

  [[nodiscard]] Choice choose(bool with_truncated, bool with_own = true) const;
  [[nodiscard]] bool has_results(NodeNumber node) const;
  [[nodiscard]] uint64_t flags_of(NodeNumber node) const;
  [[nodiscard]] bool awaits_intact(const Choice& choice) const;
  [[nodiscard]] bool may_discard_own(const Choice& others) const;
  [[nodiscard]] bool has_any_results() const;
  [[nodiscard]] bool awaits_restarted();
  [[nodiscard]] bool waits_for_missing();
  void take_with_results(const Choice& own);
  [[nodiscard]] bool can_skip_removed(const Choice& choice) const;
  [[nodiscard]] size_t unusable_replicas() const;
  [[nodiscard]] topology::LossKind loss_kind() const;
  void choose_the_rest(size_t lacking);
  void take(const Choice& choice);
  void give_way_if_behind();

  Context& context_;
  PartitionIndex index_;
  Replica& replica_;
  const topology::Partition& entry_;
  uint64_t began_us_ = context_.now_us();
  Phase phase_ = Phase::gathering;
  std::map<NodeNumber, PositionReport> position_reports_;
  NodeNumber source_{0};  // the node whose replica is being copied
  bool may_have_lost_ = false;
  bool has_given_way_ = false;
  unsigned failed_fetches_ = 0;
  std::optional<uint64_t> wait_until_us_;  // see waits_for_missing()
};

}  // namespace quoris::data

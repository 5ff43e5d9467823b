// MoveGuard: keeps moves and the split from overfilling a node. It closes the receivers that lack
// room, and opens them again (topology/closed_members.h). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/control/leader/healer.h"

namespace quoris::control {

class RoomEstimate;

class MoveGuard {
 public:
  // Returns the marks to change. It checks once a second while a move or a mark exists.
  [[nodiscard]] std::vector<topology::MapChange> review(const HealingFacts& facts);

  // Removes the moves that must not begin now, and returns the marks to change first.
  [[nodiscard]] std::vector<topology::MapChange> admit(const HealingFacts& facts,
                                                       std::vector<topology::PlaceStep>& batch);

  // Returns false if a member lacks the memory for a split that is due or under way, or may lack it
  // for a key group.
  [[nodiscard]] bool allows_split(const HealingFacts& facts);

  // Why moves or the split wait, or an empty string.
  [[nodiscard]] const std::string& obstacle() const;

 private:
  [[nodiscard]] bool awaits_reports(const RoomEstimate& estimate, uint64_t now_us);
  [[nodiscard]] std::vector<topology::MapChange> update_marks(const HealingFacts& facts,
                                                              const RoomEstimate& estimate);

  uint64_t review_us_ = 0;  // when the next one is due
  uint64_t asked_us_ = 0;   // the last call of awaits_reports()
  std::optional<uint64_t> incomplete_since_us_;
  std::string plan_obstacle_;
  std::string batch_obstacle_;
  std::string split_obstacle_;
};

}  // namespace quoris::control

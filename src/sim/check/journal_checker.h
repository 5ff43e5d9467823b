// JournalChecker: runs a follower that moves from node to node, and checks what it gets.
//
// Bytes that were served never change, every command succeeds, and in the end the follower has the
// same keys as the cluster. Without shared data it follows the first node.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "sim/clients/sim_follower.h"
#include "sim/observer.h"

namespace quoris::sim {

class JournalChecker final : public Checker {
 public:
  explicit JournalChecker(World& world)
      : Checker(world), rng_(world.rng_for("journal checker")), follower_(world) {}

  [[nodiscard]] std::string_view name() const override { return "journal"; }

  // The follower first connects at a random time within `within_us`.
  void start(uint64_t within_us);

  // Runs the world until the follower has caught up, compares the keys, and disconnects it.
  // REQUIRES: no faults, and no client writes.
  void compare();

  [[nodiscard]] const SimFollower& follower() const { return follower_; }

 private:
  void roam();
  void poll();
  // Describes each key that differs, by its name.
  [[nodiscard]] std::map<std::string, std::string> differences();

  SimRng rng_;
  SimFollower follower_;
  bool is_roaming_ = false;
  uint64_t connected_us_ = 0;
};

}  // namespace quoris::sim

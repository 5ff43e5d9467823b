// Ballast: data that nearly fills the members' memory, in partitions of unequal size.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/clients/scripted_client.h"

namespace quoris::sim {

class Ballast {
 public:
  // `tags` has a hash tag for each partition. Evictable keys get a TTL.
  Ballast(World& world, std::vector<std::string> tags, bool is_evictable);

  // Writes until each partition has a nearly full replica. REQUIRES: all members run meanwhile.
  void load();

  [[nodiscard]] bool is_loaded() const { return tags_.empty(); }

 private:
  [[nodiscard]] bool has_full_replica(const std::string& tag);

  World& world_;
  std::vector<std::string> tags_;  // of the partitions that still have room
  bool is_evictable_;
  ScriptedClient client_;
};

}  // namespace quoris::sim

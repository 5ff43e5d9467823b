// A settled cluster, with four clients at its first node and one at its second.
#pragma once

#include <string>

#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/slot.h"
#include "sim/clients/asker.h"
#include "sim/world.h"

namespace quoris::sim {

struct WaitBench {
  explicit WaitBench(size_t nodes = 3)
      : world({.seed = 1,
               .nodes = nodes,
               .is_cluster = true,
               .shares_data = true,
               .settings = {{"protected-mode", "no"}, {"save", ""}}}) {
    world.start();
    run(5 * kUsPerSecond);
    waiter.connect(0);
    beside.connect(0);
    second.connect(0);
    third.connect(0);
    elsewhere.connect(1);
    run(10 * kUsPerMs);
  }

  void run(uint64_t us) { world.queue().run_until(world.now_us() + us); }

  std::string ask(Asker& client, const std::string& line) {
    client.received.clear();
    client.send(line);
    run(20 * kUsPerMs);
    return client.received;
  }

  NodeNumber number_of(size_t machine) { return world.machine(machine).member()->number(); }

  const topology::Partition& partition_of(const std::string& key) {
    const auto& partitions = world.machine(0).member()->map().partitions;
    return partitions[raw(
        topology::partition_of(key_slot::slot_of(key), static_cast<uint32_t>(partitions.size())))];
  }

  template <class Predicate>
  std::string find_key(const Predicate& is_wanted) {
    for (int number = 0;; ++number) {
      std::string key = std::to_string(number);
      if (is_wanted(partition_of(key))) return key;
    }
  }

  // A key whose primary is the second node.
  std::string far_key() {
    return find_key([&](const auto& partition) { return partition.primary.node == number_of(1); });
  }

  World world;
  Asker waiter{world, "10.9.0.1"};
  Asker beside{world, "10.9.0.2"};
  Asker elsewhere{world, "10.9.0.3"};
  Asker second{world, "10.9.0.4"};
  Asker third{world, "10.9.0.5"};
};

inline bool got(const Asker& client, const std::string& element) {
  return client.received.ends_with("\r\n" + element + "\r\n");
}

}  // namespace quoris::sim

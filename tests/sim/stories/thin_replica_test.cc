// A replica with little bandwidth: docs/internals/load.md, "Large values".
#include <catch2/catch.hpp>

#include "base/units.h"
#include "cluster/topology/degraded.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::thin_replica_test {
namespace {

// The primary's link to kReplica2 carries two values a second.
struct ThinLink {
  static constexpr uint64_t kValueBytes = 300'000;
  static constexpr const char* kWrite =
      R"lua(EVAL "return redis.call('SET', 'x', string.rep('v', ARGV[1]))" 1 x )lua";

  ThinLink() {
    limit(kReplica2, 2);
    while (clients.size() < 4) clients.push_back(&cluster.connect(kPrimaryX));
  }

  void limit(Role replica, uint64_t values_per_second) {
    LinkQuality quality = world.options().link;
    quality.bytes_per_second = values_per_second * kValueBytes;
    world.network().set_quality(world.machine(kPrimaryX).host(), world.machine(replica).host(),
                                quality);
  }

  // Offers five values a second. Returns how many were sent.
  uint64_t write_for(uint64_t seconds) {
    const uint64_t end_us = world.now_us() + seconds * kUsPerSecond;
    uint64_t count = 0;
    for (; world.now_us() < end_us; ++count) {
      Connection& client = *clients[count % clients.size()];
      if (client.replies().starts_with("-")) FAIL("a write failed");
      client.send(kWrite + std::to_string(kValueBytes));
      cluster.run(200 - kSettleMs);
    }
    return count;
  }

  bool is_degraded() {
    return topology::is_degraded(world.machine(kCoordinator).member()->map(),
                                 world.machine(kReplica2).member()->number());
  }

  ScriptedCluster cluster{
      {.settings = {{"replication-buffer-limit", "1mb"}}, .has_large_items = true}};
  World& world = cluster.world();
  std::vector<Connection*> clients;
};

TEST_CASE("thin replica: the majority writes at its own pace until the link recovers",
          "[sim][stories]") {
  tell("large: a thin replica sets the pace", [] {
    ThinLink link;
    link.write_for(7);
    if (!link.is_degraded() || link.write_for(14) < 65 || !link.is_degraded()) return false;
    link.limit(kReplica2, 1'000);
    link.write_for(13);
    return !link.is_degraded();
  });
}

TEST_CASE("thin replica: the slowest of several saturated replicas is not degraded",
          "[sim][stories]") {
  tell("large: a replica is degraded for mere load", [] {
    ThinLink link;
    link.limit(kReplica1, 3);
    link.write_for(10);
    return !link.is_degraded();
  });
}

}  // namespace
}  // namespace quoris::sim::stories::thin_replica_test

// Disks that are slow but steady delay requests, and fail none.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <cstdint>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::slow_disks_test {

TEST_CASE("slow disks: batches and writes at ALL wait for them", "[sim][stories]") {
  const uint64_t fsync_us = GENERATE(300'000U, 1'000'000U);
  tell("health: timeouts ignore slow disks", [fsync_us] {
    ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
    for (uint8_t node = 0; node < kRoles; ++node) cluster.set_disk_latency(Role{node}, fsync_us);
    Connection& client = cluster.connect();
    Connection& sequencer = cluster.connect(kSequencer);
    // All nodes of the transaction measure their disks during the first writes.
    for (int i = 0; i < 3; ++i) client.ask("MSET x 0 y 0");
    const int aborts = sequencer.info_field("transaction_aborts");
    client.expect("CONSISTENCY WRITE ALL", "OK");
    for (int i = 1; i <= 3; ++i) {
      if (client.ask(kIncrementXY) != fmt::format("{0} {0}", i)) return false;
    }
    return sequencer.info_field("transaction_aborts") == aborts;
  });
}

}  // namespace quoris::sim::stories::slow_disks_test

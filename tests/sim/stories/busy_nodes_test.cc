// Primaries change beside long scripts: docs/internals/load.md, "Busy nodes".
#include <catch2/catch.hpp>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::busy_nodes_test {
namespace {

constexpr const char* kIncrementX = R"lua(EVAL "return redis.call('INCR', 'x')" 1 x)lua";

constexpr uint64_t kBeyondTimeoutsMs = 6'000;
constexpr uint64_t kBeyondLinkTimeoutMs = 12'000;
constexpr uint64_t kNoticeMs = 300;  // until all nodes know that one is busy

TEST_CASE("busy nodes: a coordinator awaits the old primary after its own script",
          "[sim][stories]") {
  tell("busy: a coordinator's script counts as silence", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect(kPrimaryY);
    cluster.run_long_script(kPrimaryX, kBeyondTimeoutsMs);
    client.send(kIncrementX);
    cluster.run(kNoticeMs);
    cluster.set_primary("x", kReplica1);
    cluster.run(kBeyondTimeoutsMs / 2);
    cluster.run_long_script(kPrimaryY, kBeyondLinkTimeoutMs);
    return client.replies() == "1" && client.info_field("request_retries") == 0;
  });
}

TEST_CASE("busy nodes: requests wait for a primary whose partition has moved away",
          "[sim][stories]") {
  tell("busy: a lane times out behind its old primary", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    cluster.run_long_script(kPrimaryX, kBeyondTimeoutsMs);
    client.send("INCR x");
    cluster.run(kNoticeMs);
    cluster.set_primary("x", kReplica1);
    client.send("INCR x");
    cluster.begin_move("x", {kReplica1, kReplica2, kPrimaryY});
    return client.replies() == "1, 2";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::busy_nodes_test

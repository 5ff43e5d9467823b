// When a write to one partition is acknowledged: docs/internals/protocol.md, "Changes" and
// "Replies".
#include <catch2/catch.hpp>

#include "base/units.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::acknowledgement_test {
namespace {

TEST_CASE("acknowledgement: a write at QUORUM survives a primary that dies before replicating it",
          "[sim][stories]") {
  tell("data: a reply does not wait for a quorum", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
    client.send("INCR x");
    cluster.await(change);
    cluster.kill({kPrimaryX});
    return client.replies() == "1" && client.ask("GET x") == "1";
  });
}

TEST_CASE("acknowledgement: a write waits for exactly the fsyncs that its level needs",
          "[sim][stories]") {
  const auto waits_for = [](const std::string& level, const Roles& slow_nodes) {
    ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
    Connection& client = cluster.connect();
    for (const Role node : slow_nodes) cluster.set_disk_latency(node, 3 * kSettleMs * kUsPerMs);
    client.send("CONSISTENCY " + level + " INCR x");
    const bool has_waited = !client.has_reply();
    REQUIRE(client.replies() == "1");
    return has_waited;
  };
  CHECK_FALSE(waits_for("ONE", kReplicas));
  CHECK(waits_for("ONE", {kPrimaryX, kReplica1}));
  CHECK_FALSE(waits_for("QUORUM", {kPrimaryX}));
  CHECK(waits_for("QUORUM", kReplicas));
  CHECK(waits_for("STRONG", kReplicas));
  CHECK(waits_for("ALL", {kReplica1}));
}

TEST_CASE("acknowledgement: a write without effect does not report data that may be lost",
          "[sim][stories]") {
  tell("data: a write without effect is answered at the read level", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    client.expect("CONSISTENCY READ ONE WRITE QUORUM", "OK");
    cluster.hold<data::Change>(kPrimaryX, kReplicas);
    cluster.connect().expect("CONSISTENCY ONE SADD x member", "1");
    client.send("SADD x member");
    cluster.kill({kPrimaryX});
    return client.replies() == "1" && client.ask("SMEMBERS x") == "member";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::acknowledgement_test

// Disks that are slow but steady delay requests, and fail none.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <cstdint>

#include "cluster/member/replication.h"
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

namespace {

// An unsplit cluster whose nodes have measured fsyncs of a second. kSequencer is the primary.
struct SlowCluster {
  explicit SlowCluster(Role leader) {
    const member::Member& wanted = *machine(leader).member();
    for (const Role role : {kSequencer, kReplica1, kReplica2}) {
      if (role == leader || machine(role).member()->number() != wanted.leader()) continue;
      cluster.connect(role).expect("CLUSTER FAILOVER " + machine(leader).node_name(), "OK");
    }
    cluster.run_until("the leader", [&wanted] { return wanted.leader() == wanted.number(); });
    for (uint8_t node = 0; node < kRoles; ++node) cluster.set_disk_latency(Role{node}, 1'000'000);
    for (int i = 0; i < 3; ++i) client.ask("SET x 0");
    cluster.run(1'000);
  }

  [[nodiscard]] Machine& machine(Role role) { return cluster.world().machine(role); }

  // Returns false if a replica stops being ready before the reply.
  bool stays_ready_until_reply() {
    for (int i = 0; i < 300 && !client.has_reply(); ++i) {
      cluster.run(100);
      if (!machine(kReplica1).node()->runtime().replication()->is_ready()) return false;
    }
    return true;
  }

  ScriptedCluster cluster{{.settings = {{"appendfsync", "always"}}, .is_unsplit = true}};
  Connection& client = cluster.connect(kReplica1);
};

}  // namespace

TEST_CASE("slow disks: a failover is a pause", "[sim][stories]") {
  SlowCluster slow(GENERATE(kSequencer, kReplica2));
  slow.client.send("INCR x");
  slow.machine(kSequencer).kill();
  CHECK(slow.stays_ready_until_reply());
  CHECK(slow.client.replies() == "1");
}

TEST_CASE("slow disks: a stopping primary completes its handover", "[sim][stories]") {
  SlowCluster slow(kReplica2);
  const NodeNumber stopping = slow.machine(kSequencer).member()->number();
  slow.client.send("INCR x");
  slow.cluster.connect(kSequencer).send("SHUTDOWN NOSAVE");
  slow.cluster.run_until("the end of the handover", [&] {
    server::Node* const node = slow.machine(kSequencer).node();
    return node == nullptr || node->runtime().is_leaving();
  });
  slow.cluster.run(1'000);
  CHECK(slow.machine(kReplica1).member()->map().partitions.front().primary.node != stopping);
  CHECK(slow.client.replies() == "1");
}

}  // namespace quoris::sim::stories::slow_disks_test

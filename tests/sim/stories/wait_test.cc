// Which acknowledgements WAIT and WAITAOF use: docs/internals/requests.md, "WAIT".
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/data/request_faults.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::wait_test {
namespace {

// There is one partition, whose primary is kSequencer. The client has written at QUORUM.
struct Fixture {
  explicit Fixture(Role client_at = kSequencer, const std::string& policy = "always")
      : cluster({.settings = {{"appendfsync", policy}, {"request-timeout", "1500"}},
                 .is_unsplit = true}),
        client(cluster.connect(client_at)) {
    client.expect("SET x 1", "OK");
    cluster.run();
  }

  void slow_down_disks(const Roles& nodes) {
    for (const Role node : nodes) cluster.set_disk_latency(node, 10 * kSettleMs * kUsPerMs);
  }

  // Returns true if the command is not answered at once.
  bool waits(const std::string& command) {
    client.send(command);
    return !client.has_reply();
  }

  ScriptedCluster cluster;
  Connection& client;
};

TEST_CASE("wait: a write at QUORUM has already answered WAIT 1", "[sim][stories]") {
  const Role node = GENERATE(kSequencer, kReplica1, kCoordinator);
  Fixture f(node);
  f.cluster.with_network_partition({node}, [&] {
    CHECK_FALSE(f.waits("WAIT 1 0"));
    CHECK(f.client.replies() == (node == kSequencer ? "2" : "1"));
    CHECK(f.client.ask("WAIT 1 100") == "0");  // without a new write, it probes
  });
}

TEST_CASE("wait: the primary counts the acknowledgements that it holds", "[sim][stories]") {
  const std::string command = GENERATE("WAIT 2 0", "WAITAOF 1 2 0");
  Fixture f(GENERATE(kSequencer, kCoordinator));
  f.cluster.with_network_partition(kReplicas, [&] {
    CHECK_FALSE(f.waits(command));
    CHECK(f.client.replies() == (command == "WAIT 2 0" ? "2" : "1 2"));
  });
}

TEST_CASE("wait: a command that does not wait reports what its node knows", "[sim][stories]") {
  const Role node = GENERATE(kSequencer, kReplica1, kCoordinator);
  const std::string known = node == kSequencer ? "2" : "1";
  Fixture f(node);
  CHECK(f.client.ask("WAIT 0 0") == known);
  CHECK(f.client.ask("WAIT 1 0") == known);
  CHECK(f.client.ask("WAIT 1 0") == known);  // after a probe
  CHECK(f.client.ask("WAITAOF 0 0 0") == (node == kSequencer ? "1 2" : "0 0"));
  f.client.expect("MULTI", "OK");
  f.client.expect("WAIT 2 0", "QUEUED");
  CHECK(f.client.ask("EXEC") == known);
}

std::string count_behind(const std::string& write, const std::string& wait, Role client_at) {
  Fixture f(client_at);
  const Hold& change = f.cluster.hold<data::Change, data::ChangeWithResults>(kSequencer, kReplicas);
  f.client.send(write);
  f.client.send(wait);
  f.cluster.release(change);
  return f.client.replies();
}

TEST_CASE("wait: it counts nothing while a quorum may lack a write", "[sim][stories]") {
  for (const Role node : {kSequencer, kCoordinator}) {
    for (const char* wait : {"WAIT 0 0", R"lua(EVAL "return redis.call('WAIT', 2, 0)" 0)lua"}) {
      CHECK(count_behind("INCR x", wait, node) == "2, 0");
      CHECK(count_behind("CONSISTENCY ONE INCR x", wait, node) == "2, 0");
    }
    tell("wait: an open write counts",
         [&] { return count_behind("INCR x", "WAIT 0 0", node) == "2, 0"; });
  }
}

TEST_CASE("wait: a replica that lags is waited for", "[sim][stories]") {
  const std::string command = GENERATE("WAIT 2 0", "WAITAOF 1 2 0");
  Fixture f(GENERATE(kSequencer, kCoordinator));
  const Hold& change =
      f.cluster.hold<data::Change, data::ChangeWithResults>(kSequencer, {kReplica2});
  f.client.expect("SET x 2", "OK");
  CHECK(f.waits(command));
  f.cluster.release(change);
  CHECK(f.client.replies() == (command == "WAIT 2 0" ? "2" : "1 2"));
}

bool probes_after_write_at_one(Role client_at) {
  Fixture f(client_at);
  const Hold& change = f.cluster.hold<data::Change, data::ChangeWithResults>(kSequencer, kReplicas);
  f.client.expect("CONSISTENCY ONE INCR x", "2");
  const bool has_waited = f.waits("WAIT 1 0");
  f.cluster.release(change);
  // The primary counts both replicas if their acknowledgements arrive together.
  const std::string count = f.client.replies();
  return has_waited && (count == "1" || (count == "2" && client_at == kSequencer));
}

// The fault point ends one write in 16 at once. The map may change during a whole timeout.
bool probes_after_uncertain_write() {
  Fixture f(kCoordinator);
  const Hold& change = f.cluster.hold<data::Change, data::ChangeWithResults>(kSequencer, kReplicas);
  f.cluster.with_fault_point(data::kLateWritePoint, [&] {
    f.client.send_pipeline(std::vector<std::string>(16, "CONSISTENCY QUORUM INCR x"));
    f.cluster.run();
  });
  f.cluster.release(change);
  REQUIRE_THAT(f.client.replies(), Catch::Contains("-UNCERTAIN"));
  bool has_waited = false;
  f.cluster.with_network_partition({kCoordinator}, [&] { has_waited = f.waits("WAIT 1 0"); });
  return has_waited;
}

TEST_CASE("wait: it probes after a write that a quorum may lack", "[sim][stories]") {
  tell("wait: a write at ONE counts", [] { return probes_after_write_at_one(kSequencer); });
  CHECK(probes_after_write_at_one(kCoordinator));
  tell("wait: an uncertain write counts", probes_after_uncertain_write);
}

TEST_CASE("wait: acknowledgements of an earlier epoch do not count", "[sim][stories]") {
  tell("wait: an earlier epoch counts", [] {
    Fixture f(kCoordinator);
    const Hold& first = f.cluster.hold<data::PositionReport>(kSequencer, {kReplica1});
    const Hold& second = f.cluster.hold<data::PositionReport>(kReplica2, {kReplica1});
    f.cluster.set_primary("b", kReplica1);
    const bool has_waited = f.waits("WAIT 1 0");
    f.cluster.release(first);
    f.cluster.release(second);
    return f.client.replies() == "1" && has_waited;
  });
}

TEST_CASE("wait: WAITAOF counts only acknowledgements that state an fsync", "[sim][stories]") {
  tell("wait: every acknowledgement states an fsync", [] {
    Fixture f;
    f.cluster.connect(kReplica2).expect("CLUSTER CONFIG LOCAL appendonly no", "OK");
    f.cluster.run(500);
    f.client.expect("SET x 2", "OK");
    f.cluster.run();
    return f.client.ask("WAITAOF 1 2 500") == "1 1";
  });
  Fixture f(kSequencer, "no");
  f.client.expect("SET x 2", "OK");
  f.slow_down_disks(kReplicas);
  CHECK(f.waits("WAITAOF 0 1 0"));
}

TEST_CASE("wait: WAITAOF needs the fsync of the primary", "[sim][stories]") {
  tell("wait: a quorum stands for the primary's fsync", [] {
    Fixture f;
    f.slow_down_disks({kSequencer});
    f.client.expect("SET x 2", "OK");
    return f.waits("WAITAOF 1 1 0") && f.client.replies() == "1 2";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::wait_test

// What WATCH waits for: docs/internals/requests.md, "WATCH".
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::watch_test {
namespace {

// The keys x and a share a partition, and are 1. The writer is connected to its primary.
struct Fixture {
  explicit Fixture(Role client_at = kPrimaryX) : client(cluster.connect(client_at)) {
    writer.expect("MGET x y", "nil nil");  // makes the node record changes
    writer.expect("SET x 1", "OK");
    writer.expect("SET a 1", "OK");
    cluster.run();
  }

  const Hold& hold_changes() { return cluster.hold<data::Change>(kPrimaryX, kReplicas); }

  std::string increment_x() {
    client.send_pipeline({"MULTI", "INCR x", "EXEC"});
    return client.replies();
  }

  ScriptedCluster cluster{{.settings = {{"appendfsync", "always"}, {"request-timeout", "1500"}}}};
  Connection& writer = cluster.connect(kPrimaryX);
  Connection& client;
};

// The hold stalls the primary's links to its replicas, so no map check is answered either.
bool waits_only_for_its_keys(Role client_at) {
  Fixture f(client_at);
  const Hold& changes = f.hold_changes();
  f.writer.send("SET x 2");
  f.client.send("WATCH a");
  REQUIRE(f.client.has_reply());
  f.client.expect("UNWATCH", "OK, OK");
  f.client.send("WATCH x");
  const bool has_waited = !f.client.has_reply();
  f.cluster.release(changes);
  REQUIRE(f.client.replies() == "OK");
  return has_waited && f.increment_x() == "OK, QUEUED, 3";
}

TEST_CASE("watch: it waits only for changes of its keys", "[sim][stories]") {
  tell("watch: an uncommitted version is not waited for",
       [] { return waits_only_for_its_keys(kPrimaryX); });
  CHECK(waits_only_for_its_keys(kCoordinator));
}

TEST_CASE("watch: pipelined blocks share one segment", "[sim][stories]") {
  Fixture f;
  f.client.expect("SET x 0", "OK");
  const int segments = f.client.info_field("request_segments");
  f.client.send_pipeline({"GET x", "WATCH x", "MULTI", "INCR x", "EXEC",    //
                          "WATCH x", "INCR x", "MULTI", "INCR x", "EXEC",   //
                          "WATCH x", "INCR x", "UNWATCH", "WATCH {x}none",  //
                          "MULTI", "INCR x", "EXEC"});
  CHECK(f.client.replies() ==
        "0, OK, OK, QUEUED, 1, OK, 2, OK, QUEUED, nil, OK, 3, OK, OK, OK, QUEUED, 4");
  CHECK(f.client.info_field("request_segments") == segments + 1);
}

TEST_CASE("watch: a version that a failover undoes aborts the EXEC", "[sim][stories]") {
  const bool is_undone = GENERATE(false, true);
  Fixture f;
  const Hold& changes = f.hold_changes();
  f.client.send_pipeline({is_undone ? "INCR x" : "INCR a", "WATCH x", "MULTI", "INCR x", "EXEC"});
  f.cluster.set_primary("x", kReplica1);
  f.cluster.release(changes);
  CHECK(f.client.replies() == (is_undone ? "2, OK, OK, QUEUED, nil" : "2, OK, OK, QUEUED, 2"));
  CHECK(f.client.ask("GET x") == "2");
}

TEST_CASE("watch: a deposed primary's version aborts the EXEC", "[sim][stories]") {
  Fixture f;
  f.cluster.with_network_partition({kPrimaryX}, [&] {
    f.cluster.set_primary("x", kReplica1);
    f.cluster.connect().expect("SET x 5", "OK");
    f.client.expect("WATCH x", "OK");
  });
  f.cluster.run(2'000);
  CHECK(f.increment_x() == "OK, QUEUED, nil");
}

TEST_CASE("watch: one that times out in a segment aborts its EXEC", "[sim][stories]") {
  const auto is_aborted = [](bool is_in_multi) {
    Fixture f;
    const Hold& changes = f.hold_changes();
    f.writer.send("SET x 2");
    f.client.send("WATCH x");
    if (is_in_multi) f.client.send("MULTI");
    REQUIRE(f.client.replies() == (is_in_multi ? "OK, OK" : "OK"));
    f.cluster.release(changes);
    if (!is_in_multi) f.client.expect("MULTI", "OK");
    f.client.expect("INCR x", "QUEUED");
    return f.client.ask("EXEC") == "nil";
  };
  tell("watch: a version that timed out stays valid", [&] { return is_aborted(false); });
  CHECK(is_aborted(true));
}

// --- at a replica of an unsplit cluster ---------------------------------------------------------

struct Unsplit {
  // Returns the value of x at the primary, while no change can be committed.
  std::string run_uncommitted(const std::vector<std::string>& commands) {
    const Hold& changes = cluster.hold<data::Change>(kSequencer, kReplicas);
    client.send_pipeline(commands);
    const std::string value = writer.ask("CONSISTENCY ONE GET x");
    cluster.release(changes);
    return value;
  }

  ScriptedCluster cluster{{.is_unsplit = true}};
  Connection& writer = cluster.connect(kSequencer);
  Connection& client = cluster.connect(kReplica1);
};

TEST_CASE("watch: forwarded blocks don't wait for each other", "[sim][stories]") {
  Unsplit f;
  CHECK(f.run_uncommitted({"WATCH x", "GET x", "MULTI", "INCR x", "EXEC",     //
                           "WATCH x y", "INCR y", "MULTI", "INCR x", "EXEC",  //
                           "WATCH x", "WATCH x", "MULTI", "INCR x", "EXEC"}) == "2");
  CHECK(f.client.replies() ==
        "OK, nil, OK, QUEUED, 1, OK, 1, OK, QUEUED, nil, OK, OK, OK, QUEUED, 2");
}

TEST_CASE("watch: a write behind a pipelined WATCH aborts its EXEC", "[sim][stories]") {
  Unsplit f;
  const Hold& answer = f.cluster.hold<data::Answer>(kSequencer, {kReplica1});
  f.client.send_pipeline({"WATCH x", "MULTI", "INCR x"});
  f.writer.expect("SET x 5", "OK");
  f.client.send("EXEC");
  f.cluster.release(answer);
  CHECK(f.client.replies() == "OK, OK, QUEUED, nil");
}

TEST_CASE("watch: a late EXEC has the versions of its pipelined WATCH", "[sim][stories]") {
  tell("watch: a placeholder outlives its answer", [] {
    Unsplit f;
    f.client.send_pipeline({"WATCH x", "MULTI", "INCR x"});
    f.cluster.run(7'000);
    return f.client.ask("EXEC") == "OK, OK, QUEUED, 1";
  });
}

TEST_CASE("watch: a pipelined WATCH that fails aborts its EXEC", "[sim][stories]") {
  Unsplit f;
  const Hold& request = f.cluster.hold<data::Request>(kReplica1, {kSequencer});
  f.client.send_pipeline({"WATCH x", "MULTI", "INCR x"});
  CHECK(f.client.replies() == "-NOPRIMARY, OK, QUEUED");
  f.cluster.release(request);
  CHECK(f.client.ask("EXEC") == "nil");
}

TEST_CASE("watch: blocks with SELECT are pipelined while they keep the database",
          "[sim][stories]") {
  tell("order: a command overtakes a queued SELECT", [] {
    Unsplit f;
    REQUIRE(f.run_uncommitted({"MULTI", "SELECT 1", "INCR y", "SELECT 0", "EXEC",  //
                               "MULTI", "SELECT 0", "INCR x", "EXEC", "SELECT 2"}) == "1");
    REQUIRE(f.client.replies() ==
            "OK, QUEUED, QUEUED, QUEUED, OK 1 OK, OK, QUEUED, QUEUED, OK 1, OK");
    f.client.send_pipeline({"GET x", "MULTI", "SELECT 1", "INCR y", "EXEC", "GET y"});
    return f.client.replies() == "nil, OK, QUEUED, QUEUED, OK 2, 2";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::watch_test

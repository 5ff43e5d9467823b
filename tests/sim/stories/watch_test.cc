// What WATCH waits for: docs/internals/requests.md, "WATCH".
#include <catch2/catch.hpp>
#include <string>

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

}  // namespace
}  // namespace quoris::sim::stories::watch_test

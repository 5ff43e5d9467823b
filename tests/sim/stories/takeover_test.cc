// A new primary resyncs from another replica: docs/internals/protocol.md, "Takeover".
#include <catch2/catch.hpp>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::takeover_test {
namespace {

// Makes kReplica1 miss more changes of x than a 16 KB backlog holds.
const Hold& leave_replica_behind(ScriptedCluster& cluster, Connection& client) {
  client.expect("SET x 0", "OK");
  const Hold& changes = cluster.hold<data::Change>(kPrimaryX, {kReplica1});
  for (int i = 0; i < 3; ++i) {
    client.expect(R"lua(EVAL "return redis.call('SET', 'x', ('v'):rep(8000))" 1 x)lua", "OK");
  }
  return changes;
}

TEST_CASE("takeover: an abandoned fetch holds up no other resync", "[sim][stories]") {
  tell("data: an abandoned fetch is still served", [] {
    ScriptedCluster cluster({.settings = {{"repl-backlog-size", "16kb"}}});
    Connection& client = cluster.connect();
    Connection& source = cluster.connect(kReplica2);
    const Hold& changes = leave_replica_behind(cluster, client);
    const Hold& fetch = cluster.hold<data::DescentStart, data::LeafHashes>(kReplica2, {kReplica1});
    cluster.set_primary("x", kReplica1);
    cluster.await(fetch);
    REQUIRE(source.info_field("resyncs_sending") == 1);

    // The fetch times out, and the former primary becomes the source.
    cluster.release(changes);
    client.expect("STRLEN x", "8000");
    cluster.release(fetch);
    client.expect("CONSISTENCY WRITE ALL", "OK");
    client.expect("SET x 1", "OK");
    return source.info_field("resyncs_sending") == 0;
  });
}

TEST_CASE("takeover: a primary that is far behind gives way", "[sim][stories]") {
  tell("data: a primary that is far behind keeps its partition", [] {
    ScriptedCluster cluster(
        {.settings = {{"repl-backlog-size", "16kb"}, {"replication-buffer-limit", "1mb"}},
         .is_unsplit = true,
         .has_large_items = true});
    World& world = cluster.world();
    Connection& client = cluster.connect();
    cluster.kill({kReplica1});
    // One large change would delay the former primary's position report on its slow link.
    const std::string fill =
        R"(EVAL "for i = 1, 50 do redis.call('SET', ARGV[1] .. i, ('v'):rep(2000)) end" 0 )";
    for (int i = 0; i < 80; ++i) client.expect(fill + std::to_string(i) + ":", "nil");
    for (const Role source : {kSequencer, kReplica2}) {
      world.network().set_quality(world.machine(source).host(), world.machine(kReplica1).host(),
                                  {.bytes_per_second = 1'000'000});
    }
    cluster.start(kReplica1);
    cluster.run(500);
    cluster.set_primary("b", kReplica1);
    const uint64_t began_us = world.now_us();
    const std::string reply = client.ask("SET b 1");
    return reply == "OK" && world.now_us() - began_us < 3'000'000;  // the refill takes 8 s
  });
}

TEST_CASE("takeover: a primary that has given way loses no write at ONE", "[sim][stories]") {
  tell("data: a primary that has given way serves requests", [] {
    ScriptedCluster cluster(
        {.settings = {{"repl-backlog-size", "16kb"}, {"appendfsync", "everysec"}}});
    Connection& client = cluster.connect();
    Connection& writer = cluster.connect(kReplica1);
    writer.expect("CONSISTENCY WRITE ONE", "OK");
    const Hold& changes = leave_replica_behind(cluster, client);
    const Hold& report = cluster.hold<data::PositionReport>(kReplica2, {kReplica1});
    const Hold& fetch = cluster.hold<data::DescentStart, data::LeafHashes>(kPrimaryX, {kReplica1});
    cluster.set_primary("x", kReplica1);
    cluster.run(500);

    // It gives way, but the proposal takes longer to commit than the rest of the fetch.
    for (const Role node : {kCoordinator, kReplica2, kSequencer, kPrimaryX, kPrimaryY})
      cluster.set_disk_latency(node, 200'000);
    cluster.release(changes);
    cluster.release(report);
    cluster.release(fetch);
    cluster.hold<data::Change>(kReplica1, {kReplica2, kPrimaryX});
    writer.expect("SET x 1", "OK");
    cluster.run(2'000);
    return client.ask("STRLEN x") == "1";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::takeover_test

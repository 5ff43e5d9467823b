// Searches at replicas and across partitions: docs/internals/search.md, "Queries in a cluster".
#include <catch2/catch.hpp>
#include <string>

#include "base/units.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::cluster_queries_test {
namespace {

constexpr const char* kCountOld = "FT.SEARCH i @t:{old} LIMIT 0 0";
constexpr const char* kRenewBoth =
    R"(EVAL "redis.call('HSET', 'x', 't', 'new') redis.call('HSET', 'y', 't', 'new');" 2 x y)";

// The documents x and y have the tag "old".
struct Fixture {
  explicit Fixture(const Setup& setup = {}) : cluster(setup) {
    writer.expect("FT.CREATE i PREFIX 2 x y SCHEMA t TAG", "OK");
    writer.expect("HSET x t old", "1");
    writer.expect("HSET y t old", "1");
    reader.expect(kCountOld, "2");
    spare.expect(kCountOld, "2");
  }

  ScriptedCluster cluster;
  Connection& writer = cluster.connect(kSequencer);
  Connection& reader = cluster.connect(kReplica1);
  Connection& spare = cluster.connect(kCoordinator);
};

// --- one partition ------------------------------------------------------------------------------

TEST_CASE("cluster queries: a replica holds its reply until the commit", "[sim][stories]") {
  tell("search: a read without keys counts as committed", [] {
    Fixture f({.settings = {{"appendfsync", "always"}}, .is_unsplit = true});
    f.cluster.run(30 * kSettleMs);  // a cluster that has just started may decline local reads
    const Hold& requests = f.cluster.hold<data::Request>(kReplica1, {kSequencer});
    f.cluster.set_disk_latency(kSequencer, 3 * kSettleMs * kUsPerMs);
    f.cluster.hold<data::Change>(kSequencer, {kReplica2});
    // A read of an uncommitted key makes the node record changes.
    f.writer.send("SET a 1");
    f.reader.expect("GET a", "1");
    f.cluster.run(6 * kSettleMs);
    f.writer.send("HSET x t new");
    f.reader.send(kCountOld);
    return !f.reader.has_reply() && f.reader.replies() == "1" && !requests.has_matched;
  });
}

TEST_CASE("cluster queries: a replica leaves an expired hit to the primary", "[sim][stories]") {
  tell("search: a replica ignores expiry", [] {
    Fixture f({.settings = {{"enable-debug-command", "yes"}}, .is_unsplit = true});
    f.writer.expect("DEBUG SET-ACTIVE-EXPIRE 0", "OK");
    f.writer.expect("PEXPIRE x 5", "1");
    f.cluster.run();
    return f.reader.ask(kCountOld) == "1" && f.writer.ask("DBSIZE") == "1";
  });
}

TEST_CASE("cluster queries: a query follows its client's deferred writes", "[sim][stories]") {
  tell("search: a query overtakes a deferred write", [] {
    Fixture f({.is_unsplit = true});
    f.cluster.with_fault_point("data: a request waits for room for its reply", [&] {
      f.spare.send("HSET x t new");
      f.spare.send("HSET y t new");
      f.spare.send(kCountOld);
    });
    return f.spare.replies() == "0, 0, 0";
  });
}

// --- several partitions -------------------------------------------------------------------------

TEST_CASE("cluster queries: an answered transaction is seen before it is applied",
          "[sim][stories]") {
  tell("search: a part ignores prepared batches", [] {
    Fixture f;
    const Hold& apply = f.cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    f.writer.expect(kRenewBoth, "nil");
    f.spare.send(kCountOld);
    f.cluster.release(apply);
    return f.spare.replies() == "0";
  });
}

TEST_CASE("cluster queries: a transaction between two parts repeats both", "[sim][stories]") {
  tell("search: a part ignores newer batches", [] {
    Fixture f;
    const Hold& part = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    f.spare.send(kCountOld);
    f.writer.expect(kRenewBoth, "nil");
    f.cluster.run();
    f.cluster.release(part);
    return f.spare.replies() == "0";
  });
}

TEST_CASE("cluster queries: steady transactions wait for a long query, within a limit",
          "[sim][stories]") {
  const bool is_patient = GENERATE(true, false);
  Fixture f({.settings = {{"request-timeout", is_patient ? "10000" : "1500"}},
             .tiny_limit = "search: tiny slices"});
  f.writer.expect(R"(EVAL "for i = 1, 400 do redis.call('HSET', 'x{x}' .. i, 't', 'old') end" 1 x)",
                  "nil");
  World& world = f.cluster.world();
  for (uint8_t to = kReplica1; to < kRoles; ++to) {
    world.network().set_quality(world.machine(kCoordinator).host(), world.machine(to).host(),
                                {.latency_us = 40 * kUsPerMs});
  }
  f.writer.expect(kRenewBoth, "nil");
  f.cluster.with_fault_point("search: a job is slow", [&] {
    f.spare.send("FT.AGGREGATE i @t:{old} GROUPBY 1 @t REDUCE COUNT 0 AS n TIMEOUT 20000");
    while (!f.spare.has_reply()) f.writer.expect(kRenewBoth, "nil");
  });
  if (is_patient) {
    CHECK(f.spare.replies() == "1 t old n 400");
  } else {
    CHECK_THAT(f.spare.unparsed(), Catch::Contains("keep changing the index"));
  }
}

TEST_CASE("cluster queries: a transaction on other keys delays no query", "[sim][stories]") {
  Fixture f;
  const Hold& apply = f.cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
  f.writer.expect("MSET a 1 b 1", "OK");
  f.cluster.await(apply);
  f.spare.send(kCountOld);
  CHECK(f.spare.has_reply());
  CHECK(f.spare.replies() == "2");
}

TEST_CASE("cluster queries: the partitions of a dead primary are asked again", "[sim][stories]") {
  Fixture f;
  const Hold& part = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  f.spare.send(kCountOld);
  f.cluster.await(part);
  f.cluster.kill({kPrimaryX});
  CHECK(f.spare.replies() == "2");
}

TEST_CASE("cluster queries: nodes get a definition before its first query", "[sim][stories]") {
  Fixture f;
  f.writer.expect("FT.CREATE second PREFIX 1 x SCHEMA t TAG", "OK");
  f.cluster.run(10 * kSettleMs);
  const Hold& fetch = f.cluster.hold<data::Request>(kPrimaryX, {kSequencer});
  f.spare.expect("FT.SEARCH second * NOCONTENT", "1 x");
  CHECK_FALSE(fetch.has_matched);
}

}  // namespace
}  // namespace quoris::sim::stories::cluster_queries_test

// Long queries and deep pages at primaries: docs/internals/search.md, "Queries in a cluster".
#include <catch2/catch.hpp>
#include <string>

#include "base/units.h"
#include "server/storage/indexing.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::query_jobs_test {
namespace {

constexpr const char* kSum = "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS s";
constexpr const char* kSumReply = "1 s 20100";
constexpr const char* kPage = "FT.SEARCH i * SORTBY n LIMIT 150 2";
constexpr const char* kSlowJobs = "search: a job is slow";

// The documents {x}1, {y}2, {x}3 and so on, up to 200. A query on them takes many slices.
struct Fixture {
  explicit Fixture(bool is_unsplit)
      : cluster({.tiny_limit = "search: tiny slices", .is_unsplit = is_unsplit}) {
    writer.expect("FT.CREATE i SCHEMA n NUMERIC", "OK");
    const std::string fill =
        R"(EVAL "for i = ARGV[1], 200, 2 do redis.call('HSET', KEYS[1] .. i, 'n', i) end" 1 )";
    writer.expect(fill + "{x} 1", "nil");
    writer.expect(fill + "{y} 2", "nil");
    spare.expect(kSum, kSumReply);
  }

  bool answers_within(Connection& client, uint64_t round_trips) {
    constexpr uint64_t kOneWayMs = 20;
    World& world = cluster.world();
    for (uint8_t from = 0; from < kRoles; ++from) {
      for (uint8_t to = 0; to < kRoles; ++to) {
        world.network().set_quality(world.machine(from).host(), world.machine(to).host(),
                                    {.latency_us = kOneWayMs * kUsPerMs});
      }
    }
    cluster.run(10 * kSettleMs);
    client.send(kSum);
    cluster.run((2 * round_trips + 1) * kOneWayMs - kSettleMs);
    return client.has_reply() && client.replies() == kSumReply;
  }

  ScriptedCluster cluster;
  Connection& writer = cluster.connect(kSequencer);
  Connection& spare = cluster.connect(kCoordinator);
};

TEST_CASE("query jobs: a long query takes two round trips at the primary", "[sim][stories]") {
  tell("search: each slice needs a request", [] {
    Fixture f(true);
    return f.answers_within(f.writer, 2);
  });
}

TEST_CASE("query jobs: a long query takes four round trips at other nodes", "[sim][stories]") {
  const bool is_unsplit = GENERATE(true, false);
  Fixture f(is_unsplit);
  CHECK(f.answers_within(f.spare, 4));
}

TEST_CASE("query jobs: a query that times out cancels its job", "[sim][stories]") {
  tell("search: an abandoned job runs on", [] {
    Fixture f(true);
    size_t held = 0;
    f.cluster.with_fault_point(kSlowJobs, [&] {
      CHECK(f.spare.ask(std::string(kSum) + " TIMEOUT 50").starts_with('-'));
      f.cluster.run();
      server::Storage& primary = f.cluster.world().machine(kSequencer).node()->storage();
      held = primary.indexing().engine().used_query_memory();
    });
    return held == 0;
  });
}

TEST_CASE("query jobs: a job starts over at a new primary", "[sim][stories]") {
  const bool dies = GENERATE(true, false);
  Fixture f(false);
  f.cluster.with_fault_point(kSlowJobs, [&] {
    f.spare.send(kSum);
    CHECK_FALSE(f.spare.has_reply());
    dies ? f.cluster.kill({kPrimaryX}) : f.cluster.set_primary("x", kReplica1);
  });
  CHECK(f.spare.replies() == kSumReply);
}

TEST_CASE("query jobs: a deep page starts over if one of its documents changes", "[sim][stories]") {
  tell("search: a deep page shows a changed document", [] {
    Fixture f(false);
    f.spare.expect("FT.SEARCH i * SORTBY n LIMIT 300 2", "200");
    const Hold& part = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    f.spare.send(kPage);
    f.writer.expect("HSET {y}152 n 999", "0");
    f.cluster.release(part);
    return f.spare.replies() == "200 {x}151 n 151 {x}153 n 153";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::query_jobs_test

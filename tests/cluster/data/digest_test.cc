// Copies are compared with their primary's.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

TEST_CASE("digest: a copy that differs from its primary's is brought into line", "[data]") {
  Bench bench;
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  const PartitionEpoch where = bench.where();
  bench.say(kSecond, InSync{.where = where,
                            .request = bench.heard<PositionReport>(kSecond).at(0).request,
                            .state = state_at(where.epoch, 1),
                            .is_empty = true});
  bench.say(kSecond, Change{.where = where, .count = 2, .batch = bench.put("a", "x")});
  const uint64_t own = bench.store.db(DbIndex{0}).digest();
  bench.say(kSecond, Digest{.where = where, .count = 2, .digest = own});
  // Changes that are still to come may make the difference.
  bench.say(kSecond, Digest{.where = where, .count = 3, .digest = own + 1});
  CHECK(bench.replica().is_in_sync());
  CHECK(bench.replicator->total().replicas_compared == 1);
  static_cast<void>(bench.heard<PositionReport>(kSecond));

  bench.say(kSecond, Digest{.where = where, .count = 2, .digest = own + 1});
  CHECK_FALSE(bench.replica().is_in_sync());
  CHECK(bench.replicator->total().replicas_differed == 1);
  const std::vector<PositionReport> position_reports = bench.heard<PositionReport>(kSecond);
  REQUIRE(position_reports.size() == 1);
  CHECK(position_reports[0].state.completeness == Completeness::partial);

  CHECK(bench.replicator->total().repairs == 0);
  bench.say(kSecond, InSync{.where = where,
                            .request = position_reports[0].request,
                            .state = state_at(where.epoch, 2),
                            .is_empty = true});
  CHECK(bench.replica().is_in_sync());
  CHECK(bench.replicator->total().repairs == 1);
  CHECK(bench.replicator->total().read_repairs == 0);
}

TEST_CASE("digest: a primary has its copies compared now and then", "[data]") {
  Bench bench;
  lead(bench);
  bench.ask(kSecond, 1, "SET a x");
  static_cast<void>(bench.heard<Digest>(kSecond));
  bench.replicator->set_anti_entropy_interval(1'000'000);
  bench.pass(3'000);
  const std::vector<Digest> heard = bench.heard<Digest>(kSecond);
  CHECK(heard.size() >= 2);
  CHECK(heard.size() <= 4);
  const uint64_t own = bench.store.db(DbIndex{0}).digest();
  CHECK(own != 0);
  for (const Digest& digest : heard) CHECK(digest.digest == own);
  bench.replicator->pause_anti_entropy(true);
  bench.pass(3'000);
  CHECK(bench.heard<Digest>(kSecond).empty());
}

}  // namespace
}  // namespace quoris::data::testing

// When a primary that hands its partition over reports that it has drained.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"
#include "tests/fails_with.h"

namespace quoris::data::testing {

TEST_CASE("handover: it waits a while for a change that no client awaits", "[data]") {
  fails_with("data: a handover leaves background changes behind");
  Bench bench;
  lead(bench);
  bench.outbox.begin();
  bench.outbox.emit({.kind = store::MutationKind::remove,
                     .version = bench.store.versions().next(bench.parts->now_ms()),
                     .key = "expired",
                     .value = {}});
  bench.outbox.end();
  bench.replicator->hand_over(PartitionIndex{0}, kSecond);
  bench.pass(100);
  CHECK(bench.drained == 0);
  SECTION("a replica acknowledges it") {
    bench.acknowledge(kThird, bench.replica().state().position.count);
  }
  SECTION("half of the pause passes") { bench.pass(450); }
  CHECK(bench.drained == 1);
}

}  // namespace quoris::data::testing

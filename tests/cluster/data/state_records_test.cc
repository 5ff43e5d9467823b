// Marks in the log: what a start finds of the copies, from wherever it begins to read.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

TEST_CASE("marks: written down again they tell the same, and nobody takes them for a change",
          "[data]") {
  Bench bench(2);
  lead(bench);
  bench.ask(kSecond, 1, "SET a x");
  bench.ask(kSecond, 2, "SET b x");
  static_cast<void>(bench.heard<Change>(kSecond));
  const ReplicaState before = bench.replica().state();
  REQUIRE(before.is_complete());
  const size_t from = bench.logged();
  bench.replicator->log_replica_states();
  bench.turn();
  CHECK(bench.logged() == from + 1);
  CHECK(bench.replica().state() == before);
  CHECK(bench.heard<Change>(kSecond).empty());
  bench.ask(kSecond, 3, "SET a y");
  CHECK(bench.replica().state().position.count == before.position.count + 1);
  for (const uint16_t partition : {uint16_t{0}, uint16_t{1}}) {
    CHECK(bench.logged_state(partition, from) == bench.replica(partition).state());
    CHECK(bench.logged_state(partition) == bench.replica(partition).state());
  }
}

}  // namespace
}  // namespace quoris::data::testing

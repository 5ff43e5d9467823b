// What operators see of a refill.
#include <catch2/catch.hpp>
#include <string>

#include "monitoring/verdict/refill_watch.h"
#include "monitoring/verdict/verdict.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::refill_test {

TEST_CASE("refill: the time left follows the recent rate", "[sim][stories]") {
  server::RefillEstimate estimate;
  const auto text_at = [&estimate](uint64_t second, double share) {
    estimate.add(second * 1'000, share);
    return estimate.describe();
  };
  CHECK(text_at(0, 0) == "0% copied, time left unknown");
  CHECK(text_at(4, 0.25) == "25% copied, about 12 s left");
  CHECK(text_at(14, 0.26) == "26% copied, about 12 min left");
  CHECK(text_at(24, 0.26) == "26% copied, time left unknown");
  CHECK(text_at(25, 0) == "0% copied, time left unknown");
  CHECK(text_at(26, 0.5) == "50% copied, about 1 s left");
  CHECK(text_at(27, 1) == "100% copied, installing");
}

TEST_CASE("refill: other nodes show its progress until it ends", "[sim][stories]") {
  ScriptedCluster cluster({.is_unsplit = true, .has_large_items = true});
  World& world = cluster.world();
  cluster.connect().expect(
      R"(EVAL "for i = 1, 2000 do redis.call('SET', i, ('v'):rep(2000)) end return 1" 0)", "1");
  world.network().set_quality(world.machine(kSequencer).host(), world.machine(kPrimaryY).host(),
                              {.bytes_per_second = 800'000});
  cluster.begin_move("b", {kSequencer, kReplica1, kPrimaryY});
  const auto await_verdict = [&](std::string_view text, bool is_shown) {
    server::Modules& node = world.machine(kReplica1).node()->modules();
    for (int i = 0;
         (server::verdict_of(node).describe().find(text) != std::string::npos) != is_shown; ++i) {
      REQUIRE(i < 50);
      cluster.run(200);
    }
  };
  await_verdict("% copied, about", true);
  await_verdict("refilling", false);
  CHECK(world.machine(kPrimaryY).node()->storage().store().db(DbIndex{0}).size() == 2'000);
}

}  // namespace quoris::sim::stories::refill_test

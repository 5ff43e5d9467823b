// Takeovers and resyncs beside replicas that may be restored: docs/internals/restores.md.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing::restores_test {
namespace {

void upgrade_members(topology::ClusterMap& map) {
  for (topology::Member& member : map.members) member.program = "0.6.0";
}

TEST_CASE("restores: a takeover among restarted replicas waits for the third", "[data]") {
  tell("restore: restarted replicas decide a takeover at once", [] {
    Bench bench;
    bench.edit_map = upgrade_members;
    bench.replicator->restore({state_at(Epoch{1}, 3)}, false, false);
    for (int i = 0; i < 2; ++i) bench.begin_epoch(kSelf, kAll);
    bench.open();
    bench.report_position(kSecond, state_at(Epoch{1}, 3));
    bench.pass(400);
    bench.report_position(kThird, state_at(Epoch{1}, 5));
    return bench.heard<Fetch>(kThird).size() == 1;
  });
}

}  // namespace
}  // namespace quoris::data::testing::restores_test

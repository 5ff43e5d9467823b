// Takeovers and resyncs beside replicas that may be restored: docs/internals/restores.md.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing::restores_test {
namespace {

// A replica that left epoch 1 after `count` changes, and has since made many in epoch 3.
ReplicaState continued_from(uint64_t count) {
  ReplicaState state = state_at(Epoch{1}, count);
  state.enter(Epoch{3});
  state.position.count = 100;
  return state;
}

TEST_CASE("restores: a takeover among restarted replicas waits for the third", "[data]") {
  tell("restore: restarted replicas decide a takeover at once", [] {
    Bench bench;
    bench.replicator->restore({state_at(Epoch{1}, 3)}, false, false);
    for (int i = 0; i < 2; ++i) bench.begin_epoch(kSelf, kAll);
    bench.open();
    bench.report_position(kSecond, state_at(Epoch{1}, 3));
    bench.pass(400);
    bench.report_position(kThird, state_at(Epoch{1}, 5));
    return bench.heard<Fetch>(kThird).size() == 1;
  });
}

TEST_CASE("restores: a mark counts only as far as the recovered log reaches", "[data]") {
  tell("restore: a mark counts beyond the log", [] {
    const Position mark{.synced = Epoch{1}, .count = 9};
    CHECK(lacks_committed(continued_from(4), state_at(Epoch{1}, 5), mark));
    return !lacks_committed(continued_from(5), state_at(Epoch{1}, 5), mark) &&
           !lacks_committed(continued_from(5), continued_from(5), mark);
  });
}

TEST_CASE("restores: a source may lack uncommitted changes and empty or old epochs", "[data]") {
  const ReplicaState own = state_at(Epoch{2}, 7);
  const Position mark{.synced = Epoch{2}, .count = 5};
  CHECK_FALSE(lacks_committed(continued_from(5), own, mark));
  ReplicaState source = continued_from(4);
  CHECK(lacks_committed(source, own, mark));
  for (uint64_t i = 0; i < ReplicaState::kPastMax; ++i) source.enter(Epoch{4 + i});
  CHECK_FALSE(lacks_committed(source, own, mark));
}

}  // namespace
}  // namespace quoris::data::testing::restores_test

// Which peers a primary asks to confirm its reads.
#include <catch2/catch.hpp>
#include <map>
#include <vector>

#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {

namespace {

// A primary whose peers answer map checks after their own delays.
struct CheckedPrimary {
  static constexpr uint64_t kFrozenUs = UINT64_MAX / 2;
  static constexpr uint64_t kStepUs = 100;

  CheckedPrimary() {
    lead(bench);
    for (int i = 0; i < 3; ++i) {
      bench.pass(25);
      static_cast<void>(read());
      wait(20'000);
    }
    asked.clear();
  }

  // Returns the time until the answer.
  uint64_t read() {
    const uint64_t began_us = bench.now_us;
    bench.ask(kSecond, ++id, "GET a");
    while (bench.heard<Answer>(kSecond).empty()) {
      REQUIRE(bench.now_us < began_us + 50'000);
      wait(kStepUs);
    }
    return bench.now_us - began_us;
  }

  void wait(uint64_t us) {
    for (const uint64_t end_us = bench.now_us + us; bench.now_us < end_us;) {
      for (const NodeNumber node : {kSecond, kThird}) {
        for (const MapCheckRequest& check : bench.heard<MapCheckRequest>(node)) {
          ++asked[node];
          open[node].emplace(check.round, bench.now_us);
        }
      }
      bench.now_us += kStepUs;
      for (auto& [node, checks] : open) {
        while (!checks.empty() && checks.begin()->second + delay_us[node] <= bench.now_us) {
          bench.say(node, MapCheckReply{.round = checks.extract(checks.begin()).key()});
        }
      }
      if (bench.replicator->wants_turn()) bench.turn();
    }
  }

  Bench bench;
  uint64_t id = 0;
  std::map<NodeNumber, uint64_t> delay_us = {{kSecond, 300}, {kThird, 100}};
  std::map<NodeNumber, int> asked;
  std::map<NodeNumber, std::map<uint64_t, uint64_t>> open;  // the times of rounds
};

}  // namespace

TEST_CASE("map checks: only the fastest replica is asked, and all after a tick", "[data]") {
  CheckedPrimary primary;
  for (int i = 0; i < 20; ++i) CHECK(primary.read() == 100);
  primary.wait(5'000);
  CHECK(primary.asked[kThird] == 20);
  CHECK(primary.asked[kSecond] == 0);
  primary.bench.pass(25);
  CHECK(primary.asked[kSecond] == 0);
  CHECK(primary.read() == 100);
  CHECK(primary.asked[kSecond] == 1);
}

TEST_CASE("map checks: a frozen replica delays one read by a millisecond", "[data]") {
  CheckedPrimary primary;
  primary.delay_us[kThird] = CheckedPrimary::kFrozenUs;
  CHECK(primary.read() == 1'300);
  for (int i = 0; i < 20; ++i) {
    if (i % 4 == 0) primary.bench.pass(25);
    CHECK(primary.read() == 300);
  }
}

TEST_CASE("map checks: one stall doesn't turn reads to a distant replica", "[data]") {
  CheckedPrimary primary;
  primary.delay_us[kSecond] = 10'000;
  for (int i = 0; i < 10; ++i) {
    primary.bench.pass(25);
    static_cast<void>(primary.read());
    primary.wait(10'000);
  }
  primary.delay_us[kThird] = 30'000;
  CHECK(primary.read() == 11'000);
  primary.wait(20'000);
  primary.delay_us[kThird] = 100;
  CHECK(primary.read() == 100);
}

TEST_CASE("map checks: the spared replica is asked when the chosen one restarts", "[data]") {
  CheckedPrimary primary;
  Bench& bench = primary.bench;
  bench.ask(kSecond, 100, "GET a");
  REQUIRE(bench.heard<MapCheckRequest>(kSecond).empty());
  bench.restart(kThird);
  bench.say(kSecond, MapCheckReply{.round = bench.heard<MapCheckRequest>(kSecond).at(0).round});
  CHECK(bench.heard<Answer>(kSecond).size() == 1);
}

TEST_CASE("map checks: a replica asks only its primary", "[data]") {
  Bench bench;
  follow(bench);
  for (int i = 0; i < 10; ++i) {
    static_cast<void>(bench.replicator->local_reads().open_barrier());
    bench.turn();
  }
  CHECK(bench.heard<MapCheckRequest>(kSecond).size() == 10);
  CHECK(bench.heard<MapCheckRequest>(kThird).size() == 1);  // after the new map
}

}  // namespace quoris::data::testing

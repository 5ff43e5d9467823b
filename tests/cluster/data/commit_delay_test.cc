#include <catch2/catch.hpp>
#include <string>

#include "cluster/data/primary/cpu_shortage.h"
#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {

namespace {

// A primary whose clients, numbered from 1, are at the second member.
struct DelayingPrimary {
  explicit DelayingPrimary(bool lacks_cpu = true) {
    bench.lacks_cpu = lacks_cpu;
    lead(bench);
  }

  void send(uint64_t connection, const std::string& content) {
    ++id;
    bench.say(kSecond,
              RetryableRequest{
                  {.where = bench.where(),
                   .id = id,
                   .attempt = 1,
                   .is_read = content.starts_with("GET"),
                   .content = content,
                   .retry = RetryInfo{.connection = connection, .floor = id, .lookup = {}}}});
  }

  // Returns true if the write is held.
  bool write(uint64_t connection, const std::string& value = "v") {
    static_cast<void>(bench.heard_all(kThird));
    send(connection, "SET k " + value);
    CHECK(bench.heard_all(kThird).empty() == bench.holds_syncs);
    return bench.holds_syncs;
  }

  // A replica can't acknowledge what is still held.
  void commit() {
    if (bench.holds_syncs) bench.now_us += 1'000;
    bench.turn();
    bench.acknowledge(kSecond, bench.replica().state().position.count);
  }

  // Three clients write again and again, with this pause after each commit. Returns the number of
  // writes that were held.
  int run(int rounds, uint64_t pause_us) {
    int held = 0;
    for (int i = 0; i < rounds; ++i) {
      bench.now_us += pause_us;
      for (uint64_t connection = 1; connection <= 3; ++connection)
        held += write(connection) ? 1 : 0;
      commit();
    }
    return held;
  }

  Bench bench;
  uint64_t id = 0;
};

constexpr int kLearningRounds = 70;

}  // namespace

TEST_CASE("commit delay: only a lack of CPU and returning clients together cause holds", "[data]") {
  const bool lacks_cpu = GENERATE(true, false);
  const bool do_return = GENERATE(true, false);
  DelayingPrimary primary(lacks_cpu);
  const uint64_t pause_us = do_return ? 500 : 3'000;
  static_cast<void>(primary.run(kLearningRounds, pause_us));
  CHECK(primary.run(10, pause_us) == (lacks_cpu && do_return ? 20 : 0));
}

TEST_CASE("commit delay: connections that don't wait for replies are never held", "[data]") {
  DelayingPrimary primary;
  for (int i = 0; i < kLearningRounds; ++i) {
    primary.bench.now_us += 500;
    for (const uint64_t connection : {1U, 2U, 1U, 2U}) CHECK_FALSE(primary.write(connection));
    primary.commit();
  }
}

TEST_CASE("commit delay: what ends a hold", "[data]") {
  DelayingPrimary primary;
  Bench& bench = primary.bench;
  static_cast<void>(primary.run(kLearningRounds, 500));
  REQUIRE(primary.write(1));
  SECTION("a millisecond, after which the absent clients are not awaited") {
    CHECK(bench.replicator->wake_up_us(bench.now_us) == bench.now_us + 1'000);
    bench.now_us += 1'000;
    REQUIRE(bench.replicator->wants_turn());
    bench.turn();
    CHECK_FALSE(bench.heard_all(kThird).empty());
    primary.commit();
    CHECK_FALSE(primary.write(1));
  }
  SECTION("an independent client's write") { CHECK_FALSE(primary.write(4)); }
  SECTION("a large batch") { CHECK_FALSE(primary.write(2, std::string(300'000, 'v'))); }
  SECTION("a read of the held change") { primary.send(4, "GET k"); }
  SECTION("another primary") { bench.begin_epoch(kSecond, kAll); }
  CHECK_FALSE(bench.holds_syncs);
}

TEST_CASE("commit delay: closed connections are forgotten", "[data]") {
  DelayingPrimary primary;
  const auto writers = [&primary] {
    TableSizes tables;
    primary.bench.replicator->report_tables(tables);
    return tables.all().at("recent_writers").size;
  };
  static_cast<void>(primary.run(kLearningRounds, 500));
  CHECK(writers() == 3);
  primary.bench.pass(2'000);
  CHECK(writers() == 0);
}

TEST_CASE("cpu shortage: it is measured again once a second, without holds", "[data]") {
  CpuShortage shortage;
  uint64_t waited_ns = 1;
  uint64_t now_us = 0;
  const auto run = [&](uint64_t ms, uint64_t percent) {
    uint64_t holding_ms = 0;
    for (; ms > 0; --ms, now_us += 1'000) {
      if (shortage.is_due(now_us)) shortage.note(now_us, waited_ns);
      const bool holds = shortage.is_short() && !shortage.is_measuring();
      holding_ms += holds ? 1 : 0;
      waited_ns += (holds ? percent / 3 : percent) * 10'000;
    }
    return holding_ms;
  };
  CHECK(run(1'000, 15) == 0);
  const uint64_t holding_ms = run(5'000, 35);
  CHECK(holding_ms > 4'800);
  CHECK(holding_ms < 4'900);
  CHECK(run(5'000, 15) <= 1'000);
  CHECK_FALSE(shortage.is_short());
}

}  // namespace quoris::data::testing

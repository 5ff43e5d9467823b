#include "node/turn_meter.h"

#include <catch2/catch.hpp>

namespace quoris::server::turn_meter_test {
namespace {

struct Fixture final : Clock {
  Fixture() { meter.start(); }

  int64_t wall_us() override { return 0; }

  uint64_t monotonic_ns() override { return now_us * kNsPerUs; }

  uint64_t thread_cpu_ns() override {
    ++readings;
    return cpu_us * kNsPerUs;
  }

  // Returns the microseconds that the meter charges for a turn after a sleep.
  uint64_t turn(uint64_t sleep_us, uint64_t work_us) {
    now_us += sleep_us + work_us;
    cpu_us += work_us;
    return meter.end_turn() / kNsPerUs;
  }

  uint64_t now_us = 5'000;
  uint64_t cpu_us = 0;
  uint64_t readings = 0;
  TurnMeter meter{*this};
};

TEST_CASE("turn meter: short turns share one reading per millisecond", "[server]") {
  Fixture f;
  uint64_t total_us = 0;
  for (int i = 0; i < 10; ++i) total_us += f.turn(80, 20);
  CHECK(total_us == 200);
  for (int i = 0; i < 100; ++i) REQUIRE(f.turn(80, 20) == 20);
  CHECK(f.readings == 12);
}

TEST_CASE("turn meter: a long turn is measured, and the total does not drift", "[server]") {
  Fixture f;
  uint64_t total_us = 0;
  for (int i = 0; i < 15; ++i) total_us += f.turn(80, 20);
  CHECK(f.turn(0, 7'000) == 7'000);
  CHECK(f.turn(50'000, 30) == 30);
  total_us += 7'030 + f.turn(0, 3'000);
  for (int i = 0; i < 5; ++i) {
    const uint64_t took_us = f.turn(90, 10);
    CHECK(took_us <= 100);
    total_us += took_us;
  }
  total_us += f.turn(0, 2'000);
  CHECK(total_us == f.cpu_us);
}

}  // namespace
}  // namespace quoris::server::turn_meter_test

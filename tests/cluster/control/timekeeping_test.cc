// The cluster time in whole clusters of Controls whose wall clocks are wrong.
#include <catch2/catch.hpp>
#include <cstdlib>
#include <vector>

#include "base/conditions/table.h"
#include "tests/cluster/control/control_world.h"

namespace quoris::control::testing {
namespace {

constexpr int64_t kClockJumpUs = 7'200'000'000;

// How far the node's cluster time is from the true time, which is moved by `moved_us`.
int64_t time_error_ms(ControlWorld& world, size_t index, int64_t moved_us = 0) {
  sim::SimClock& clock = world.node(index).clock();
  const int64_t true_us = clock.wall_us() - clock.wall_error_us();
  return std::abs(world.control(index).timekeeper().cluster_time_us().value() - true_us -
                  moved_us) /
         1'000;
}

void await_leases(ControlWorld& world) {
  for (size_t i = 0; i < world.size(); ++i) {
    world.until([&] { return world.is_settled() && world.control(i).leases().left_us() > 0; },
                10'000, "a lease");
  }
}

}  // namespace

TEST_CASE("control: a member whose wall clock jumps keeps its time and its lease", "[control]") {
  ControlWorld world(GENERATE(2, 3));
  world.start_all();
  await_leases(world);
  world.advance_ms(2'000);
  const size_t wrong = (world.leader() + GENERATE(0, 1)) % world.size();
  world.node(wrong).clock().jump_wall_us(GENERATE(1, -1) * kClockJumpUs);
  for (int i = 0; i < 30; ++i) {
    world.advance_ms(100);
    REQUIRE(time_error_ms(world, wrong) <= 1);
    REQUIRE(world.control(wrong).leases().left_us() > 0);
  }
  CHECK(world.node(wrong).has_logged("ms off the cluster time"));
  // A newcomer is judged by the cluster time, whomever it asks.
  REQUIRE(world.add_node().start());
  await_leases(world);
}

TEST_CASE("control: a member that starts with a wrong clock has the time before a lease",
          "[control]") {
  const size_t members = GENERATE(2, 3, 5);
  ControlWorld world(members, GENERATE(1, 2));
  world.start_all();
  await_leases(world);
  world.advance_ms(2'000);
  world.node(1).kill();
  world.node(1).clock().jump_wall_us(kClockJumpUs);
  REQUIRE(world.node(1).start());
  CHECK_FALSE(world.control(1).timekeeper().cluster_time_us());
  world.until([&] { return world.control(1).leases().left_us() > 0; }, 5'000, "a lease");
  CHECK(time_error_ms(world, 1) <= 1);
}

TEST_CASE("control: two members that start with different clocks wait until they agree",
          "[control]") {
  ControlWorld world(2);
  world.start_all();
  await_leases(world);
  world.advance_ms(2'000);
  for (const size_t i : {0, 1}) world.node(i).kill();
  world.node(1).clock().jump_wall_us(kClockJumpUs);
  for (const size_t i : {0, 1}) REQUIRE(world.node(i).start());
  world.advance_ms(7'000);
  for (const size_t i : {0, 1}) {
    CHECK(world.control(i).leases().left_us() == 0);
    CHECK(world.node(i).has_logged("because the nodes' clocks disagree"));
    CHECK(world.control(i).conditions().has(Condition::clocks_disagree));
  }
  CHECK(world.node(world.leader()).has_logged("is STALE: its clock is off by "));
  world.node(1).clock().jump_wall_us(-kClockJumpUs);
  await_leases(world);
  CHECK(time_error_ms(world, 0) <= 1);
  CHECK_FALSE(world.control(0).conditions().has(Condition::clocks_disagree));
}

TEST_CASE("control: members that boot with clocks a second apart agree on a time", "[control]") {
  const auto [members, booted] = GENERATE(table<size_t, size_t>({{2, 2}, {3, 3}, {3, 2}, {5, 5}}));
  ControlWorld world(members, GENERATE(1, 2));
  world.start_all();
  await_leases(world);
  world.advance_ms(2'000);
  for (size_t i = 0; i < members; ++i) world.node(i).kill();
  for (size_t i = 0; i < booted; ++i) {
    world.node(i).clock().jump_wall_us(static_cast<int64_t>(i) * 1'000'000);
    REQUIRE(world.node(i).start());
  }
  for (size_t i = 0; i < booted; ++i) {
    world.until([&] { return world.control(i).leases().left_us() > 0; }, 10'000, "a lease");
  }
  world.advance_ms(2'000);
  for (size_t i = 0; i < booted; ++i) {
    CHECK(world.control(i).leases().left_us() > 0);
    CHECK(std::abs(time_error_ms(world, i) - time_error_ms(world, 0)) <= 2);
    CHECK(time_error_ms(world, i) < static_cast<int64_t>(booted) * 1'000);
  }
}

TEST_CASE("control: a majority of the voters finds the time after a restart", "[control]") {
  ControlWorld world(4);
  world.start_all();
  await_leases(world);
  world.advance_ms(2'000);
  REQUIRE(world.voters() == 3);
  const size_t leader = world.leader();
  std::vector<size_t> survivors{leader};
  for (size_t i = 0; i < world.size(); ++i) {
    if (i == leader) continue;
    const bool votes =
        world.control(leader).raft()->configuration().is_voter(world.control(i).number());
    if (votes && survivors.size() < 2) survivors.push_back(i);
  }
  for (size_t i = 0; i < world.size(); ++i) world.node(i).kill();
  for (const size_t i : survivors) REQUIRE(world.node(i).start());
  for (const size_t i : survivors) {
    world.until([&] { return world.control(i).leases().left_us() > 0; }, 30'000, "a lease");
    CHECK(time_error_ms(world, i) <= 1);
  }
}

TEST_CASE("control: all clocks are set together, and the time follows them", "[control]") {
  ControlWorld world(GENERATE(2, 5));
  world.start_all();
  await_leases(world);
  world.advance_ms(2'000);
  const int64_t by_us = GENERATE(1, -1) * kClockJumpUs;
  for (size_t i = 0; i < world.size(); ++i) world.node(i).clock().jump_wall_us(by_us);
  world.advance_ms(500);
  for (size_t i = 0; i < world.size(); ++i) {
    CHECK(time_error_ms(world, i, by_us) <= 1);
    CHECK(world.control(i).leases().left_us() > 0);
  }
}

TEST_CASE("control: a member whose clocks drift keeps the time of the others", "[control]") {
  ControlWorld world(3);
  world.start_all();
  await_leases(world);
  world.node(1).clock().set_drift_ppm(GENERATE(900, -900));
  world.advance_ms(20'000);
  CHECK(time_error_ms(world, 1) <= 5);
}

}  // namespace quoris::control::testing

// The reuse of node numbers in whole clusters.
#include <catch2/catch.hpp>

#include "cluster/topology/node_numbers.h"
#include "tests/cluster/control/control_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing::number_fence_test {

// Four members, after their founder has failed and has been removed.
struct WithoutFounder : ControlWorld {
  WithoutFounder() : ControlWorld(5) {
    options.free_numbers_min = topology::kNodeNumberMax;
    node(0).config.partitions = 2;
    start_all();
    until([this] { return is_settled() && voters() == 5; }, 5'000, "settled");
    node(0).kill();
    until([this] { return holder()->state == topology::MemberState::down; }, 5'000, "down");
    const topology::SeenMember seen{
        .number = kNumber, .boot = holder()->boot, .version = control(1).map().version};
    control(1).propose(topology::SetDeparting{.member = seen}, [](const auto& /*result*/) {});
    until([this] { return holder() == nullptr; }, 5'000, "removed");
  }

  const topology::Member* holder() { return control(1).map().find(kNumber); }

  bool is_free() {
    return topology::contains(topology::number_pool(control(1).map()).free, kNumber);
  }

  void wait_until_free() {
    until([this] { return is_free(); }, 10'000, "the number is free");
  }

  TestNode& join() {
    TestNode& next = add_node();
    REQUIRE(next.start());
    until([this] { return holder() != nullptr && holder()->state == topology::MemberState::up; },
          5'000, "joined");
    return next;
  }

  static constexpr NodeNumber kNumber{1};
};

TEST_CASE("number fence: a member that is down delays the reuse", "[control]") {
  WithoutFounder world;
  world.node(4).kill();
  world.advance_ms(8'000);
  CHECK_FALSE(world.is_free());
  REQUIRE(world.node(4).start());
  world.wait_until_free();
}

TEST_CASE("number fence: the next holder never replays the former one's history", "[control]") {
  fails_with("control: a retirement is confirmed at once");
  WithoutFounder world;
  world.wait_until_free();
  TestNode& next = world.join();
  next.kill();
  REQUIRE(next.start());
  CHECK(next.control().raft()->snapshot_index() >=
        topology::number_pool(world.control(1).map()).retired_at);
  world.until([&] { return next.control().leases().left_us() > 0; }, 5'000, "a lease");
  CHECK(topology::start_count(world.holder()->boot) == 2);
}

TEST_CASE("number fence: a stale member tells the next holder from the former one", "[control]") {
  fails_with("topology: a reused number keeps its generation");
  WithoutFounder world;
  world.wait_until_free();
  world.node(4).kill();
  TestNode& next = world.join();
  for (size_t other = 1; other < 4; ++other) world.cut(4, other);
  REQUIRE(world.node(4).start());
  REQUIRE(world.node(0).start());
  world.advance_ms(4'000);
  CHECK(next.fatal.empty());
  CHECK(world.node(4).fatal.empty());
  CHECK(world.node(0).fatal.find("was removed") != std::string::npos);
}

}  // namespace quoris::control::testing::number_fence_test

// Node health in whole clusters. The stand-ins transfer nothing, so the leader has to fail over.
#include <catch2/catch.hpp>

#include "base/planted.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "tests/cluster/control/shared_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing {
namespace {

using topology::Degradation;

class HealthWorld : public SharedWorld {
 public:
  explicit HealthWorld(size_t size) : SharedWorld(size, 16) {
    world.start_all();
    rest(size, 10'000);
    REQUIRE(world.leader() == 0);
  }

  void set_links_of(size_t index, const sim::LinkQuality& quality) {
    for (size_t other = 0; other < world.size(); ++other) {
      world.network().set_quality(world.node(other).host(), world.node(index).host(), quality);
    }
  }

  // The link loses large packets. Both ends have seen large messages, so their probes get stuck.
  void stall_data_link(size_t one, size_t other) {
    for (const auto& [from, to] : {std::pair(one, other), std::pair(other, one)}) {
      world.network().set_quality(world.node(from).host(), world.node(to).host(),
                                  {.packet_bytes_max = 1'400});
      world.control(to).monitor().note_data(world.control(from).number(), 4'000);
    }
  }

  void propose(size_t index, std::string_view name, const std::string& value) {
    world.control(index).propose(topology::SetSetting{.name = std::string(name), .value = value},
                                 [](const ProposalResult& /*result*/) {});
  }

  [[nodiscard]] Degradation mark_of(size_t index) {
    return topology::degradation_of(map(), world.control(index).number());
  }

  [[nodiscard]] bool has_a_role(size_t index) {
    return world.leader() == index || primacies(world.node(index).config.name) > 0 ||
           topology::client_master(map()) == world.control(index).number();
  }

  // For 12 s, the leader and the map stay as they are, and every node has a lease.
  void check_stable() {
    const LogIndex version = map().version;
    for (int second = 0; second < 12; ++second) {
      world.advance_ms(1'000);
      REQUIRE(world.is_settled());
      for (size_t i = 0; i < world.size(); ++i) REQUIRE(world.control(i).leases().left_us() > 0);
    }
    CHECK(map().version == version);
  }
};

}  // namespace

TEST_CASE("health: a delayed leader loses every role, and is a primary again later", "[health]") {
  fails_with("health: a degraded node stays the leader");
  fails_with("health: a degraded node stays the clients' master");
  HealthWorld test(3);
  test.set_links_of(0, {.latency_us = 100'000});
  test.world.until([&] { return !test.has_a_role(0); }, 9'000, "n1 has no role");
  CHECK(test.mark_of(0) == Degradation::slow);
  CHECK(test.world.node(1).has_logged("n1 (node 1) is degraded (slow): round trips to it take"));
  test.check_stable();
  test.set_links_of(0, {});
  CHECK(test.world.until([&] { return test.has_a_role(0); }, 15'000, "n1 is back") > 10'000);
  CHECK(test.world.node(1).has_logged("n1 (node 1) is no longer degraded"));
}

TEST_CASE("health: a node that is short of CPU loses every role", "[health]") {
  const size_t index = GENERATE(0U, 2U);
  const uint64_t period_ms = GENERATE(70U, 200U, 600U);
  HealthWorld test(3);
  for (uint64_t ms = 0; ms < 9'000; ms += period_ms) {
    test.world.node(index).pause();
    test.world.advance_ms(period_ms * 9 / 10);
    test.world.node(index).resume();
    test.world.advance_ms(period_ms / 10);
  }
  CHECK(test.mark_of(index) == Degradation::slow);
  CHECK_FALSE(test.has_a_role(index));
}

TEST_CASE("health: a slow disk degrades its node, but two stalls of an idle one don't",
          "[health]") {
  const uint64_t slow_syncs = GENERATE(2U, 7U);
  HealthWorld test(3);
  for (uint64_t second = 1; second <= 7; ++second) {
    test.world.control(0).monitor().note_syncs(second, 3'000, true);
    test.world.control(1).monitor().note_syncs(second, 3'000, true);
    test.world.control(2).monitor().note_syncs(std::min(second, slow_syncs), 500'000, true);
    test.world.advance_ms(1'250);
  }
  CHECK(test.mark_of(2) == (slow_syncs == 2 ? Degradation::none : Degradation::slow));
}

TEST_CASE("health: timeouts follow the disks that writes wait for, up to a second", "[health]") {
  HealthWorld test(3);
  uint64_t count = 0;
  const auto wait_after = [&](size_t index, std::initializer_list<uint64_t> fsyncs_us) {
    for (const uint64_t us : fsyncs_us) {
      test.world.control(index).monitor().note_syncs(++count, us, true);
    }
    test.world.advance_ms(2'000);
    return test.world.control(0).monitor().disk_wait_us(test.map().partitions.front().replicas);
  };
  CHECK(wait_after(1, {300'000, 300'000}) == 0);  // the other two are a majority
  CHECK(wait_after(2, {50'000, 900'000}) == 0);   // a single stall
  CHECK(wait_after(2, {900'000}) == 1'000'000);
  CHECK(wait_after(1, {5'000'000, 5'000'000}) == 3'400'000);
  CHECK(wait_after(2, {5'000'000, 5'000'000}) == 3'800'000);
  CHECK(wait_after(2, {1'000}) == 0);
}

TEST_CASE("health: a log is compared with those that take the same writes", "[health]") {
  fails_with("pacing: a busy log is compared with idle ones");
  HealthWorld test(6);
  const std::vector<NodeNumber>& hot = test.map().partitions.front().replicas;
  HealthReports reports;
  for (const topology::Member& member : test.map().members)
    reports[member.number].sync_us = topology::contains(hot, member.number) ? 800'000 : 1'000;
  CHECK(usual_sync_us(test.map(), reports, hot[0]) == 800'000);
  reports[hot[1]].sync_us = 1'000;
  CHECK(usual_sync_us(test.map(), reports, hot[0]) == 1'000);
}

TEST_CASE("health: voters with slow disks elect a leader", "[health]") {
  fails_with("raft: an election ignores slow disks");
  const uint64_t fsync_ms = GENERATE(500U, 1'000U);
  const size_t first_slow = GENERATE(1U, 2U);
  HealthWorld test(3);
  // One job of the simulated disk stands for both fsyncs of a vote.
  for (size_t i = first_slow; i < 3; ++i)
    test.world.node(i).disk().set_latency_us(2'000 * fsync_ms);
  test.world.node(0).kill();
  test.world.until([&] { return test.world.leader() < 3; }, 3'000 + 20 * fsync_ms, "a leader");
  const Term term = test.world.control(1).raft()->term();
  test.world.advance_ms(20'000);
  CHECK(test.world.control(1).raft()->term() == term);
}

TEST_CASE("health: the leader learns at once that a node's data has grown", "[health]") {
  fails_with("healing: grown data is reported late");
  HealthWorld test(3);
  for (const uint64_t bytes : {10'000'000U, 10'100'000U, 90'000'000U}) {
    test.world.control(1).monitor().set_room(topology::RoomReport{.stored = bytes});
    test.world.advance_ms(5);
    const topology::RoomReport* const room =
        test.world.node(0).member().room_of(test.world.control(1).number());
    REQUIRE(room != nullptr);
    CHECK(room->stored == bytes);
  }
}

TEST_CASE("health: a node that loses a fifth of its incoming packets is degraded", "[health]") {
  fails_with("health: probes are not repeated on a lossy link");
  HealthWorld test(5);
  const size_t index = GENERATE(1U, 2U, 3U, 4U);
  test.set_links_of(index, {.loss_permille = 200});
  test.world.advance_ms(15'000);
  for (size_t i = 0; i < 5; ++i) {
    CHECK(test.mark_of(i) == (i == index ? Degradation::slow : Degradation::none));
  }
}

TEST_CASE("health: a node that loses large packets stays degraded until they pass", "[health]") {
  HealthWorld test(3);
  test.set_links_of(2, {.packet_bytes_max = 1'400});
  test.propose(0, "large", std::string(4'000, 'v'));
  test.world.until([&] { return !test.has_a_role(2); }, 9'000, "n3 has no role");
  test.world.advance_ms(30'000);
  CHECK_FALSE(test.has_a_role(2));
  test.set_links_of(2, {});
  test.world.until([&] { return test.has_a_role(2); }, 25'000, "n3 is back");
}

TEST_CASE("health: a uniformly slow network changes nothing", "[health]") {
  HealthWorld test(3);
  test.world.network().set_quality({.latency_us = 30'000, .jitter_us = 10'000});
  test.check_stable();
}

TEST_CASE("health: only the third freeze in a row keeps a node from its partitions", "[health]") {
  HealthWorld test(3);
  for (int freeze = 1; freeze <= 5; ++freeze) {
    test.world.node(2).pause();
    test.world.advance_ms(2'500);
    test.world.node(2).resume();
    test.world.advance_ms(5'000);
    CHECK(test.mark_of(2) == (freeze < 3 ? Degradation::none : Degradation::flapping));
    if (freeze != 3) CHECK(test.has_a_role(2) == (freeze < 3));
  }
}

TEST_CASE("health: leadership goes to the node that reaches both sides, and stays", "[health]") {
  HealthWorld test(5);
  for (const size_t one : {0U, 1U}) {
    for (const size_t other : {2U, 3U}) test.world.cut(one, other);
  }
  test.world.advance_ms(8'000);
  CHECK(test.world.leader() == 4);
  test.check_stable();
}

TEST_CASE("health: if no node reaches all others, maps and leases are relayed", "[health]") {
  HealthWorld test(5);
  test.world.cut(0, 1);
  test.world.cut(2, 3);
  test.world.cut(4, 1);
  test.world.advance_ms(3'000);
  test.propose(1, "relayed", "yes");
  test.world.advance_ms(1'000);
  CHECK(test.world.control(1).map().find_setting("relayed") != nullptr);
  test.check_stable();
  CHECK(test.world.leader() == 0);
}

TEST_CASE("health: a returning node hears a relaying leader that its map lacks", "[health]") {
  fails_with("health: a leader that the map lacks is not heard");
  HealthWorld test(5);
  ControlWorld& world = test.world;
  world.node(4).kill();
  REQUIRE(world.add_node().start());
  REQUIRE(world.add_node().start());
  world.advance_ms(10'000);
  // Only the new nodes keep all their links, so one of them becomes the leader.
  world.cut(0, 1);
  world.cut(2, 3);
  world.until([&] { return world.leader() == 5 || world.leader() == 6; }, 20'000, "a new leader");
  world.cut(4, 5);
  world.cut(4, 6);
  REQUIRE(world.node(4).start());
  world.advance_ms(3'000);
  // A new connection suspends the relay for one probe round. This delay outlasts that round.
  const size_t leader = world.leader();
  world.network().set_quality(world.node(4).host(), world.node(leader).host(),
                              {.latency_us = 300'000});
  world.mend();
  world.until([&] { return world.control(4).map().members.size() == 7; }, 10'000, "the new map");
  CHECK(world.leader() == leader);
}

TEST_CASE("health: without its rules, broken links cost leases or leaders", "[health]") {
  if (!kHasPlantedBugs) return;
  const std::string_view bug = GENERATE(as<std::string_view>(), "health: the map is not relayed",
                                        "health: leadership goes to a node that is no better");
  HealthWorld test(4);
  const Term term = test.world.control(0).raft()->term();
  test.world.cut(0, 1);
  test.world.cut(2, 3);
  plant_bug(bug);
  test.world.advance_ms(7'000);
  plant_bug({});
  CHECK((test.world.control(1).leases().left_us() == 0 ||
         test.world.control(0).raft()->term() > term));
}

TEST_CASE("health: a stalled data link is bypassed", "[health]") {
  fails_with("health: a stalled link is not bypassed");
  HealthWorld test(3);
  test.stall_data_link(1, 2);
  test.world.advance_ms(3'000);
  CHECK(test.world.control(1).health().bypassed() == std::set{test.world.control(2).number()});
}

TEST_CASE("health: a leader with stuck links steps down without being degraded", "[health]") {
  fails_with("health: a leader with stuck links stays");
  HealthWorld test(3);
  test.propose(0, topology::kDegradedLatencySetting, "0");
  test.stall_data_link(0, 1);
  test.stall_data_link(0, 2);
  test.world.advance_ms(3'000);
  CHECK((test.world.leader() == 1 || test.world.leader() == 2));
  CHECK(test.mark_of(0) == Degradation::none);
}

TEST_CASE("health: a report of stuck links reaches the leader through a peer", "[health]") {
  fails_with("health: a report of stuck links is not passed on");
  HealthWorld test(3);
  test.stall_data_link(2, 0);
  test.stall_data_link(2, 1);
  test.propose(2, "large", std::string(4'000, 'v'));  // blocks the control link to the leader
  test.world.advance_ms(2'500);
  CHECK(test.mark_of(2) == Degradation::unreachable);
}

}  // namespace quoris::control::testing

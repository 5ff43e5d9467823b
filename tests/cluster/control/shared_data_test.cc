// Clusters that share data, as far as control goes: who owns what through joins, leaves, removals
// and failures.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "cluster/topology/operator_settings.h"
#include "tests/cluster/control/shared_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing {
namespace {

using topology::MemberState;

// The leader, or another node.
size_t pick(ControlWorld& world, bool is_leader) {
  return is_leader ? world.leader() : (world.leader() + 1) % world.size();
}

}  // namespace

TEST_CASE("shared data: three empty nodes have all copies within a moment", "[control]") {
  SharedWorld shared(3, topology::kPartitionsDefault);
  shared.world.start_all();
  const uint64_t took = shared.rest(3);
  INFO(took << " ms");
  CHECK(took <= 1'500);
  CHECK(shared.map().replication_in_force == 3);
}

TEST_CASE("shared data: with keys not more than some partitions move at once", "[control]") {
  SharedWorld shared(1, 256);
  shared.world.options.moves_at_once = 16;
  shared.world.start_all();
  shared.rest(1);
  shared.world.node(0).member().set_keys(1'000);
  REQUIRE(shared.add_node().start());
  size_t most = 0;
  shared.world.until(
      [&] {
        const auto moving = static_cast<size_t>(
            std::ranges::count_if(shared.map().partitions, &topology::Partition::is_moving));
        most = std::max(most, moving);
        return shared.is_at_rest(2);
      },
      10'000, "the second node has its copies");
  CHECK(most > 0);
  CHECK(most <= 16);
}

TEST_CASE("shared data: a node that joins, and leaves", "[control]") {
  SharedWorld shared(3);
  shared.world.start_all();
  shared.rest(3);
  REQUIRE(shared.add_node().start());
  shared.rest(4);
  const size_t leaving = pick(shared.world, GENERATE(false, true));
  const std::string name = shared.world.node(leaving).config.name;
  CHECK(shared.primacies(name) > 0);
  shared.let_go(name);
  shared.world.until([&] { return !shared.world.node(leaving).fatal.empty(); }, 5'000, "removed");
  shared.kill(leaving);
  shared.rest(3);
}

TEST_CASE("shared data: a node that is down is removed, and its copies are made anew",
          "[control]") {
  SharedWorld shared(4);
  shared.world.start_all();
  shared.rest(4);
  const size_t lost = pick(shared.world, GENERATE(false, true));
  const std::string name = shared.world.node(lost).config.name;
  shared.kill(lost);
  shared.world.until(
      [&] {
        return shared.world.leader() != shared.world.size() &&
               shared.is_state(name, MemberState::down);
      },
      5'000, "down");
  shared.rest(4);
  shared.let_go(name);
  shared.rest(3);
}

TEST_CASE("shared data: an empty directory takes the place of a node that is down", "[control]") {
  SharedWorld shared(3);
  shared.world.start_all();
  shared.rest(3);
  shared.kill(2);
  shared.world.node(2).wipe();
  shared.restart(2);
  shared.world.until([&] { return shared.world.control(2).is_member(); }, 10'000, "let in");
  shared.world.until([&] { return shared.map().find(NodeNumber{3}) == nullptr; }, 10'000,
                     "the old one goes");
  shared.rest(3);
  CHECK(shared.map().find_name("n3")->number == NodeNumber{4});
}

TEST_CASE("shared data: a newcomer that fails while partitions move to it", "[control]") {
  SharedWorld shared(3);
  shared.world.options.moves_at_once = 4;
  shared.world.start_all();
  shared.rest(3);
  for (size_t i = 0; i < 3; ++i) shared.world.node(i).member().set_keys(1);
  shared.world.advance_ms(2'000);
  REQUIRE(shared.add_node().start());
  shared.world.until([&] { return shared.is_moving(); }, 5'000, "moves begin");
  shared.kill(3);
  shared.world.until([&] { return shared.is_state("n4", MemberState::down); }, 5'000, "down");
  shared.rest(4);
  shared.restart(3);
  shared.world.until([&] { return shared.is_state("n4", MemberState::up); }, 5'000, "back");
  shared.rest(4, 20'000);
  CHECK(shared.primacies("n4") > 0);
}

TEST_CASE("shared data: the leader fails while partitions move", "[control]") {
  const uint64_t pause_ms = GENERATE(100, 3'000);
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    INFO(seed);
    SharedWorld shared(3, 64, seed);
    shared.world.options.moves_at_once = 4;
    shared.world.start_all();
    shared.rest(3);
    for (size_t i = 0; i < 3; ++i) shared.world.node(i).member().set_keys(1);
    shared.world.advance_ms(2'000);
    REQUIRE(shared.add_node().start());
    shared.world.until([&] { return shared.is_moving(); }, 5'000, "moves begin");
    const size_t leader = shared.world.leader();
    shared.kill(leader);
    shared.world.advance_ms(pause_ms);
    shared.restart(leader);
    shared.rest(4, 20'000);
  }
}

TEST_CASE("shared data: a quick restart costs each partition of the node one epoch", "[control]") {
  SharedWorld shared(3);
  shared.world.start_all();
  shared.rest(3);
  const size_t other = pick(shared.world, false);
  const std::string name = shared.world.node(other).config.name;
  const uint64_t before = shared.epochs();
  const size_t primacies = shared.primacies(name);
  REQUIRE(primacies > 0);
  shared.kill(other);
  shared.world.advance_ms(50);
  shared.restart(other);
  shared.world.node(other).member().set_loading(true);
  for (int i = 0; i < 300; ++i) {
    shared.world.advance_ms(1);
    CHECK_FALSE(shared.world.node(other).member().has_lease());
  }
  shared.world.node(other).member().set_loading(false);
  shared.world.until([&] { return shared.world.node(other).member().has_lease(); }, 500, "a lease");
  shared.rest(3);
  CHECK(shared.epochs() == before + primacies);
}

TEST_CASE("shared data: who loads for long is stale, and others are primary meanwhile",
          "[control]") {
  SharedWorld shared(3);
  shared.world.start_all();
  shared.rest(3);
  const size_t loading = pick(shared.world, GENERATE(false, true));
  const std::string name = shared.world.node(loading).config.name;
  const bool was_down = GENERATE(false, true);
  shared.kill(loading);
  if (was_down) shared.world.advance_ms(3'000);
  shared.restart(loading);
  member::Member& member = shared.world.node(loading).member();
  member.set_loading(true);
  shared.world.until(
      [&] {
        CHECK_FALSE(member.has_lease());
        if (was_down) CHECK_FALSE(shared.is_state(name, MemberState::up));
        return shared.is_state(name, MemberState::stale) && shared.primacies(name) == 0;
      },
      3'000, "others are primary");
  shared.world.advance_ms(10'000);
  CHECK(shared.is_state(name, MemberState::stale));
  CHECK(shared.world.node(shared.world.leader()).has_logged("is STALE: it is loading its data"));
  member.set_loading(false);
  shared.rest(3);
  CHECK(shared.primacies(name) > 0);
  CHECK(member.has_lease());
}

namespace {

// Its program speaks no newer version of the protocol.
void start_old(SharedWorld& shared, size_t index, uint16_t version) {
  shared.restart(index);
  bus::Links& links = shared.world.node(index).member().links();
  bus::LocalNode local = links.local();
  local.versions = {.min = 1, .max = version};
  links.set_local(std::move(local));
}

}  // namespace

TEST_CASE("shared data: a peer of an unsupported release is refused, and told why", "[control]") {
  SharedWorld shared(3);
  shared.world.start_all();
  shared.world.until([&] { return shared.world.is_settled(); }, 5'000, "settled");
  shared.add_node();
  start_old(shared, 3, bus::kProtocolVersions.min - 1);
  shared.world.advance_ms(3'000);
  CHECK_FALSE(shared.world.control(3).is_member());
  CHECK(shared.world.node(3).has_logged("stop all nodes, upgrade all, then start them"));
}

TEST_CASE("shared data: of the releases with the oldest protocol, only the last joins",
          "[control]") {
  const std::string release = GENERATE("0.6.0", "0.7.0");
  SharedWorld shared(3);
  shared.world.start_all();
  shared.world.until([&] { return shared.world.is_settled(); }, 5'000, "settled");
  shared.add_node().release = release;
  start_old(shared, 3, bus::kProtocolVersions.min);
  shared.world.advance_ms(3'000);
  CHECK(shared.map().members.size() == (release == "0.7.0" ? 4 : 3));
  CHECK(shared.world.node(3).has_logged("needs a full stop") == (release == "0.6.0"));
}

TEST_CASE("shared data: a member of 0.6.0 is refused until it is upgraded", "[control]") {
  fails_with("control: a node of any release is admitted");
  SharedWorld shared(3);
  shared.world.start_all();
  shared.world.until([&] { return shared.world.is_settled(); }, 5'000, "settled");
  TestNode& old = shared.world.node(2);
  const NodeNumber number = old.control().number();
  const auto entry = [&] { return *shared.world.control(0).map().find(number); };
  shared.kill(2);
  old.release = "0.6.0";
  shared.restart(2);
  shared.world.until([&] { return entry().program == "0.6.0"; }, 10'000, "it has announced itself");

  shared.kill(2);
  start_old(shared, 2, bus::kProtocolVersions.min);
  shared.world.advance_ms(10'000);
  CHECK(entry().state == MemberState::down);
  CHECK(old.has_logged("a release before 0.7.0 needs a full stop"));

  shared.kill(2);
  old.release = topology::kThisRelease;
  shared.restart(2);
  shared.world.until([&] { return entry().state == MemberState::up; }, 10'000, "it is back");
}

}  // namespace quoris::control::testing

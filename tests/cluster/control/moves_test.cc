// What operators wish of a cluster while it runs: moves for it go on, stop, or are taken back,
// whichever node dies meanwhile.
#include <algorithm>
#include <catch2/catch.hpp>
#include <functional>
#include <optional>
#include <string>

#include "cluster/control/leader/move_rate.h"
#include "cluster/topology/operator_settings.h"
#include "tests/cluster/control/shared_world.h"

namespace quoris::control::testing {
namespace {

using topology::ClusterMap;
using topology::MapChange;
using topology::PlacementSetting;
using Next = std::function<std::optional<MapChange>(const ClusterMap&)>;

// Asked for until the leader's map has it.
void have(SharedWorld& shared, const Next& next) {
  constexpr uint64_t kAgainUs = 500'000;
  uint64_t asked_us = 0;
  shared.world.until(
      [&] {
        const size_t leader = shared.world.leader();
        if (leader == shared.world.size()) return false;
        const std::optional<MapChange> change = next(shared.world.control(leader).map());
        if (!change) return true;
        const uint64_t now_us = shared.world.queue().now_us();
        if (asked_us != 0 && now_us < asked_us + kAgainUs) return false;
        asked_us = now_us;
        shared.world.control(leader).propose(*change, [](const auto& /*result*/) {});
        return false;
      },
      20'000, "the map has what was wished");
}

Next departing(std::string name, bool departs) {
  return [name = std::move(name), departs](const ClusterMap& map) -> std::optional<MapChange> {
    const topology::Member* member = map.find_name(name);
    if (member == nullptr || member->departs == departs) return std::nullopt;
    return topology::SetDeparting{
        .member = {.number = member->number, .boot = member->boot, .version = map.version},
        .departs = departs};
  };
}

void wish(SharedWorld& shared, const PlacementSetting& wished) {
  have(shared, [&](const ClusterMap& map) { return note_before(map, wished); });
  have(shared, [&](const ClusterMap& map) -> std::optional<MapChange> {
    if (present_value(map, wished) == wished.value) return std::nullopt;
    return change_to(wished);
  });
}

void pause(SharedWorld& shared, bool is_paused) {
  have(shared, [is_paused](const ClusterMap& map) -> std::optional<MapChange> {
    if (are_moves_paused(map) == is_paused) return std::nullopt;
    return topology::pause_moves(is_paused);
  });
}

void cancel(SharedWorld& shared) {
  have(shared, [](const ClusterMap& map) -> std::optional<MapChange> {
    for (const NodeNumber number : topology::going_members(map)) {
      return departing(map.find(number)->name, false)(map);
    }
    for (const PlacementSetting& before : topology::previous_placement(map))
      return change_to(before);
    return std::nullopt;
  });
}

void set_rate(SharedWorld& shared, std::string rate) {
  have(shared, [&rate](const ClusterMap& map) -> std::optional<MapChange> {
    const std::string* now = map.find_setting(topology::kMoveRateSetting);
    if (now != nullptr && *now == rate) return std::nullopt;
    return topology::SetSetting{.name = std::string(topology::kMoveRateSetting), .value = rate};
  });
}

// Members with keys, so that partitions move some at a time.
void fill(SharedWorld& shared) {
  for (size_t i = 0; i < shared.world.size(); ++i) {
    if (shared.world.node(i).is_up()) shared.world.node(i).member().set_keys(1'000);
  }
  shared.world.advance_ms(1'500);
}

size_t copies(SharedWorld& shared) {
  size_t count = 0;
  for (const topology::Partition& partition : shared.map().partitions) {
    count += partition.replicas.size();
  }
  return count;
}

}  // namespace

TEST_CASE("moves: whichever node dies at whatever step, a cancelled wish leaves all as it was",
          "[control]") {
  const std::string kind = GENERATE("leave", "weight", "factor");
  const uint64_t at_ms = GENERATE(0, 60, 700);
  const bool is_leader = GENERATE(false, true);
  CAPTURE(kind, at_ms, is_leader);
  SharedWorld shared(4, 32);
  shared.world.start_all();
  shared.rest(4);
  fill(shared);
  set_rate(shared, "4");
  const size_t before = copies(shared);
  if (kind == "leave") have(shared, departing("n4", true));
  if (kind == "weight") {
    wish(shared, {.kind = PlacementSetting::Kind::weight,
                  .node = shared.map().find_name("n4")->number,
                  .value = "4"});
  }
  if (kind == "factor") {
    wish(shared, {.kind = PlacementSetting::Kind::replication_factor, .node = {}, .value = "4"});
  }
  shared.world.advance_ms(at_ms);
  const size_t leader = shared.world.leader();
  const size_t victim = is_leader ? leader : (leader == 3 ? 2 : 3);
  shared.kill(victim);
  cancel(shared);
  shared.restart(victim);
  fill(shared);
  shared.rest(4, 60'000);
  CHECK(copies(shared) == before);
  CHECK(shared.map().replication_in_force == 3);
  CHECK(topology::previous_placement(shared.map()).empty());
}

TEST_CASE("moves: a pause holds over a change of leaders, and no wish is lost", "[control]") {
  SharedWorld shared(4, 32);
  shared.world.options.moves_at_once = 4;
  shared.world.start_all();
  shared.rest(4);
  fill(shared);
  have(shared, departing("n4", true));
  shared.world.until([&] { return shared.is_moving(); }, 5'000, "moves begin");
  pause(shared, true);
  shared.world.until([&] { return !shared.is_moving(); }, 1'000, "nothing moves");
  const size_t left = topology::make_plan(shared.map()).moves.size();
  REQUIRE(left > 0);
  const size_t leader = shared.world.leader();
  shared.kill(leader);
  shared.world.until([&] { return shared.world.leader() != shared.world.size(); }, 5'000, "leader");
  shared.world.advance_ms(3'000);
  CHECK_FALSE(shared.is_moving());
  shared.restart(leader);
  const std::string name = shared.world.node(leader).config.name;
  shared.world.until([&] { return !shared.is_state(name, topology::MemberState::down); }, 10'000,
                     "it is back");
  CHECK(topology::make_plan(shared.map()).moves.size() == left);
  pause(shared, false);
  shared.world.until([&] { return shared.map().find_name("n4") == nullptr; }, 30'000, "it left");
}

TEST_CASE("moves: a replication factor that goes down and up again while leaders die",
          "[control]") {
  SharedWorld shared(4, 32);
  shared.world.start_all();
  shared.rest(4);
  fill(shared);
  for (const uint8_t factor : std::initializer_list<uint8_t>{2, 4, 3}) {
    wish(shared, {.kind = PlacementSetting::Kind::replication_factor,
                  .node = {},
                  .value = fmt::format("{}", factor)});
    const size_t leader = shared.world.leader();
    shared.kill(leader);
    shared.world.advance_ms(2'000);
    shared.restart(leader);
    fill(shared);
    shared.rest(4, 60'000);
    CHECK(shared.map().replication_in_force == factor);
    CHECK(copies(shared) == size_t{32} * factor);
  }
  CHECK(topology::obsolete_placement_settings(shared.map()).empty());
}

TEST_CASE("moves: not more begin in a second than is set", "[control]") {
  SharedWorld shared(3, 64);
  shared.world.start_all();
  shared.rest(3);
  fill(shared);
  set_rate(shared, "10");
  REQUIRE(shared.add_node().start());
  shared.world.until([&] { return shared.is_moving(); }, 5'000, "moves begin");
  const size_t begin = topology::make_plan(shared.map()).moves.size();
  shared.world.advance_ms(2'000);
  const size_t done = begin - topology::make_plan(shared.map()).moves.size();
  CHECK(done >= 15);
  CHECK(done <= 22);
  set_rate(shared, "0");
  shared.rest(4);
}

TEST_CASE("move rate: what was not used is lost after a tenth of a second", "[control]") {
  MoveRate rate;
  constexpr uint64_t kNow = 9'000'000;
  CHECK(rate.allowed(0, kNow) > 1'000'000);
  CHECK(rate.allowed(1, kNow) == 1);
  CHECK(rate.allowed(100, kNow) == 11);
  rate.take(11, 100, kNow);
  CHECK(rate.allowed(100, kNow) == 0);
  CHECK(rate.allowed(100, kNow + 10'000) == 1);
  rate.take(1, 1, kNow + 100'000);
  CHECK(rate.allowed(1, kNow + 900'000) == 0);
  CHECK(rate.allowed(1, kNow + 1'100'000) == 1);
}

}  // namespace quoris::control::testing

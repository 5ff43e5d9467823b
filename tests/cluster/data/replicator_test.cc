#include <algorithm>
#include <catch2/catch.hpp>
#include <cstdlib>

#include "base/planted.h"
#include "tests/cluster/data/data_world.h"

namespace quoris::data::testing {
namespace {

// DATA_SEED: this one alone, told line by line; DATA_SEEDS: so many of each shape.
uint64_t number_of(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

void run_seeds(WorldOptions options) {
  const uint64_t one = number_of("DATA_SEED", 0);
  const uint64_t first = one != 0 ? one : number_of("DATA_FROM", 1);
  const uint64_t last = one != 0 ? one : first + number_of("DATA_SEEDS", 6) - 1;
  size_t answered = 0;
  size_t asked = 0;
  size_t stamped = 0;
  for (uint64_t seed = first; seed <= last; ++seed) {
    options.seed = seed;
    options.trace = one != 0;
    DataWorld world(options);
    world.run();
    INFO("DATA_SEED=" << seed);
    REQUIRE(world.complaint() == "");
    answered += world.answered();
    asked += world.asked();
    stamped += world.stamped();
  }
  CHECK(answered > asked / 2);
  if (options.has_hints) CHECK(stamped > 20 * (last - first + 1));
}

TEST_CASE("data: three copies under faults with everysec", "[data]") { run_seeds({}); }

TEST_CASE("data: three copies under faults with always", "[data]") {
  run_seeds({.is_always = true});
}

TEST_CASE("data: five copies under faults", "[data]") {
  run_seeds({.nodes = 5, .replicas = 5, .faults = 12});
}

TEST_CASE("data: commands run by themselves at their primary, under faults", "[data]") {
  run_seeds({.nodes = 4, .has_moves = GENERATE(false, true), .runs_here = true});
}

TEST_CASE("data: partitions move under faults", "[data]") {
  run_seeds({.nodes = 5, .replicas = 3, .has_moves = true});
}

TEST_CASE("data: one copy grows to three under faults", "[data]") {
  run_seeds({.nodes = 5, .replicas = 1, .has_moves = true, .faults = 4});
}

TEST_CASE("data: changes to slow members are dropped under faults", "[data]") {
  run_seeds({.waiting_bytes = 20'000});
}

TEST_CASE("data: a node dies for good after faults", "[data]") { run_seeds({.has_dead = true}); }

TEST_CASE("data: nodes forget their data under faults", "[data]") {
  run_seeds({.nodes = 5, .replicas = 5, .has_amnesia = true});
}

TEST_CASE("data: writes are owed under faults, and deleted keys stay gone", "[data][owed]") {
  run_seeds({.is_always = GENERATE(false, true), .has_hints = true});
}

TEST_CASE("data: writes are owed while partitions move", "[data][owed]") {
  run_seeds({.nodes = 5, .replicas = 3, .has_moves = true, .has_hints = true});
}

TEST_CASE("data: writes are owed while disks are wiped", "[data][owed]") {
  run_seeds({.nodes = 5, .replicas = 5, .has_amnesia = true, .has_hints = true});
}

TEST_CASE("data: writes are owed, and a node dies for good", "[data][owed]") {
  run_seeds({.has_dead = true, .has_hints = true});
}

TEST_CASE("data: without faults everything is answered", "[data]") {
  WorldOptions options{.faults = 0};
  DataWorld world(options);
  world.run();
  CHECK(world.complaint() == "");
  CHECK(world.answered() == world.asked());
}

// Where a move begins some copies are not in line for a moment. Writes at ALL wait for them, and
// whatever their connections have asked behind them.
TEST_CASE("data: while partitions move, everything is answered", "[data]") {
  const uint64_t one = number_of("DATA_SEED", 0);
  for (uint64_t seed = one != 0 ? one : 1; seed <= (one != 0 ? one : 5); ++seed) {
    DataWorld world({.seed = seed, .nodes = 5, .has_moves = true, .faults = 0, .trace = one != 0});
    world.run();
    INFO("seed " << seed);
    CHECK(world.complaint() == "");
    CHECK(world.answered() == world.asked());
  }
}

struct PlantedBug {
  std::string_view name;
  uint64_t likely_seed = 0;  // is tried first, which only saves time
};

std::string complaint_about(std::string_view bug, uint64_t seed) {
  DataWorld world({.seed = seed});
  plant_bug(bug);
  world.run();
  plant_bug({});
  return world.complaint();
}

// DATA_PLANTED: up to so many seeds for each.
TEST_CASE("data: planted bugs are found", "[data]") {
  if (!kHasPlantedBugs) return;
  // Wrong turns that few worlds survive. stories_test.cc tells one for each, and for the others.
  constexpr PlantedBug kPlanted[] = {
      {.name = "data: a place is known by its count", .likely_seed = 3},
      {.name = "data: a copy out of line takes changes", .likely_seed = 9},
      {.name = "data: one copy decides a takeover", .likely_seed = 46},
      {.name = "data: a reply does not wait for a quorum", .likely_seed = 4},
      {.name = "data: a write is sent twice", .likely_seed = 9},
  };
  const uint64_t last = number_of("DATA_PLANTED", 150);
  for (const PlantedBug& planted : kPlanted) {
    std::string found = complaint_about(planted.name, planted.likely_seed);
    for (uint64_t seed = 1; found.empty() && seed <= last; ++seed) {
      found = complaint_about(planted.name, seed);
    }
    INFO(planted.name);
    CHECK(found != "");
  }
}

}  // namespace
}  // namespace quoris::data::testing

// Rules of docs/internals/protocol.md, each taken out of whole nodes: what clients and copies show
// then.
// tests/cluster/data finds the others.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "base/planted.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

struct Rule {
  const char* bug;
  const char* checker;
  const char* faults;
  uint64_t first_seed;  // one that finds it
  std::vector<std::string> more = {};
  const char* time = "12s";
};

// Seeds mean other runs whenever the code changes: then one of the next finds it.
constexpr uint64_t kSeedsMax = 15;

constexpr const char* kPower = "power_cut,power_cut_at_reply,crash_in_walk,blackout";

void check_shows(const Rule& rule) {
  if (!kHasPlantedBugs) return;
  std::vector<std::string> arguments = {"--shared", "--time", rule.time, "--faults", rule.faults};
  arguments.insert(arguments.end(), rule.more.begin(), rule.more.end());
  SimOptions options = options_of(arguments);
  options.plant = rule.bug;
  INFO(rule.bug);
  CHECK(seed_that_finds(options, {.checker = rule.checker},
                        {.first = rule.first_seed, .count = kSeedsMax}));
}

TEST_CASE("rules: one for copies that is taken out of whole nodes shows", "[sim]") {
  check_shows(GENERATE(
      Rule{"data: a place is known by its count",
           "copies",
           "lead_alone",
           3,
           {"--clients", "3"},
           "20s"},
      Rule{"topology: a restart keeps the epoch", "copies", "lead_alone", 1, {"--clients", "3"}},
      Rule{"data: a copy out of line takes changes",
           "copies",
           "lead_alone",
           1,
           {"--clients", "3"}}));
}

TEST_CASE("rules: one for takeovers that is taken out of whole nodes shows", "[sim]") {
  Rule rule = GENERATE(Rule{"data: one copy decides a takeover", "registers", "crash_ahead", 5},
                       Rule{"data: a lost end is not noticed", "registers", kPower, 1},
                       Rule{"data: a shortened copy counts in a takeover", "registers", kPower, 1},
                       Rule{"data: a majority is enough where none is whole", "replication",
                            "crash_ahead,crash_in_takeover,power_cut", 1});
  // With `always`, a power cut takes no acknowledged write from a log.
  rule.more = {"--appendfsync", "everysec"};
  check_shows(rule);
}

TEST_CASE("rules: a takeover that one replica decides shows with the default policy", "[sim]") {
  if (!kHasPlantedBugs) return;
  SimOptions options = options_of(
      {"--shared", "--time", "12s", "--faults", "crash_ahead", "--appendfsync", "always"});
  options.plant = "data: one copy decides a takeover";
  // About one seed in six finds it.
  CHECK(seed_that_finds(options, {.checker = "replication", .words = "was acknowledged"},
                        {.count = 60}));
}

TEST_CASE("rules: one for numbered databases that is taken out of whole nodes shows", "[sim]") {
  check_shows({"data: a hint forgets its database",
               "stamps",
               "none",
               1,
               {"--workload", "any", "--database", "1"},
               "10s"});
  check_shows({"data: a resync covers only database 0",
               "registers",
               "lead_alone",
               1,
               {"--clients", "3", "--database", "1"}});
}

TEST_CASE("rules: one for replies that is taken out of whole nodes shows", "[sim]") {
  check_shows(GENERATE(Rule{"data: a write is sent twice",
                            "registers",
                            "crash_at_write",
                            1,
                            {"--workload", "counters"}},
                       Rule{"data: a reply does not wait for a quorum",
                            "registers",
                            "lead_alone",
                            1,
                            {"--clients", "3"}},
                       Rule{"data: a read asks nobody for a newer epoch",
                            "registers",
                            "lead_alone,long_cut",
                            23,
                            {"--clients", "8", "--partitions", "128", "--workload", "registers"}},
                       Rule{"data: one copy answers a read",
                            "replication",
                            "lead_alone",
                            3,
                            {"--nodes", "5", "--replication-factor", "5", "--partitions", "2",
                             "--scenario", "renewed-ttls"},
                            "10s"}));
}

TEST_CASE("rules: one for owed writes that is taken out of whole nodes shows", "[sim]") {
  const auto with_hints = [](const char* bug, const char* checker, const char* faults) {
    return Rule{bug, checker, faults, 1, {"--workload", "any"}, "10s"};
  };
  check_shows(with_hints("data: removals are not remembered", "stamps", "long_cut"));
  check_shows(with_hints("data: a walk brings no memory of removals", "tombstones", "lead_alone"));
  check_shows(with_hints("data: removals are forgotten before all members have spoken",
                         "tombstones", "none"));
  check_shows(with_hints("data: what is forgotten needn't be safe", "hints", "none"));
  check_shows(
      {"data: an offer is answered at once", "hints", "long_cut", 1, {"--workload", "any"}});
  check_shows({"data: an owed removal of nothing is no change",
               "stamps",
               "lead_alone",
               1,
               {"--clients", "3"}});
  check_shows({"data: a clock doesn't pass what it hears",
               "stamps",
               "none",
               1,
               {"--workload", "any", "--replication-factor", "1"},
               "10s"});
}

// Without them the faults that are aimed at these rules do no harm.
TEST_CASE("rules: whole nodes that keep them pass", "[sim]") {
  const SimOptions options = options_of(
      {"--shared", "--faults", "lead_alone,crash_ahead,crash_at_write", "--time", "12s"});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
}

}  // namespace
}  // namespace quoris::sim

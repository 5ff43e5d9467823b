// The files that a member has set aside: which of them expire, and when.
#include <catch2/catch.hpp>
#include <string>
#include <string_view>

#include "monitoring/verdict/verdict.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::kept_files_test {
namespace {

constexpr std::string_view kDiscarded = "discarded-0000000000001.aof";
constexpr std::string_view kCut = "cut-00000000000000001234-1.qlog";
constexpr std::string_view kSetAside = "set-aside/log-1.qlog";
constexpr std::string_view kDiverged = "diverged-0123abcd-1.aof";
constexpr std::string_view kDamaged = "damaged-2/log-1.qlog";

// Node 2 has just started with one file of each kind.
class MembersWithOldFiles : public ThreeMembers {
 public:
  MembersWithOldFiles()
      : ThreeMembers(0, 0),
        directory_(machine(2).node().modules().storage.durability().directory()->path()) {
    kill(2);
    for (const std::string_view name : {"set-aside", "damaged-2"})
      REQUIRE(disk().make_directory(path_of(name)));
    for (const std::string_view name : {kDiscarded, kCut, kSetAside, kDiverged, kDamaged})
      disk().put(path_of(name), "a value");
    REQUIRE(begin_life(2));
  }

  sim::SimDisk& disk() { return machine(2).env.disk(); }

  [[nodiscard]] std::string path_of(std::string_view name) const {
    return directory_ + "/" + std::string(name);
  }

  bool keeps(std::string_view name) { return disk().content(path_of(name)).has_value(); }

  void set_retention(std::string_view seconds) {
    REQUIRE(run_until([this] { return is_settled(); }));
    REQUIRE(ask(2, {"CONFIG", "SET", "restore-retention", seconds}) == "+OK\r\n");
  }

  bool lets_files_expire() {
    return run_until([this] { return !keeps(kDiscarded) && !keeps(kCut) && !keeps(kSetAside); },
                     20'000);
  }

  std::string verdict() { return verdict_of(machine(0).node().modules()).describe(); }

 private:
  std::string directory_;
};

TEST_CASE("kept files: they expire with the retention, whatever the clocks say", "[server]") {
  MembersWithOldFiles members;
  members.set_retention("12");
  members.run(2'000);
  const int64_t jump_us = GENERATE(-1, 1) * int64_t{86'400'000'000};
  for (size_t i = 0; i < 3; ++i) {
    members.world.node(i).clock().jump_wall_us(jump_us);
    members.machine(i).env.clock().jump_wall_us(jump_us);
  }
  members.run(5'000);
  CHECK(members.keeps(kDiscarded));
  CHECK(members.keeps(kSetAside));
  CHECK(members.lets_files_expire());
}

TEST_CASE("kept files: nothing expires while a replica is missing", "[server]") {
  fails_with("verdict: old files expire while data is in doubt");
  MembersWithOldFiles members;
  members.set_retention("8");
  members.kill(1);
  members.run(12'000);
  CHECK(members.keeps(kDiscarded));
  CHECK(members.keeps(kSetAside));
  REQUIRE(members.begin_life(1));
  CHECK(members.lets_files_expire());
}

TEST_CASE("kept files: only copies stay, and a notice names them", "[server]") {
  MembersWithOldFiles members;
  members.set_retention("0");
  REQUIRE(members.lets_files_expire());
  CHECK(members.keeps(kDiverged));
  CHECK(members.keeps(kDamaged));
  CHECK(members.run_until(
      [&] { return has(members.verdict(), "damaged-2, diverged-0123abcd-1.aof in the data"); }));
  REQUIRE(members.disk().remove(members.path_of(kDiverged)));
  CHECK(members.run_until([&] { return has(members.verdict(), "damaged-2 in the data"); }));
  REQUIRE(members.disk().remove(members.path_of(kDamaged)));
  CHECK(members.run_until([&] { return !has(members.verdict(), "writes-set-aside"); }));
}

TEST_CASE("kept files: a standalone node keeps a cut tail while a loss is open", "[server]") {
  DurableMachine machine;
  machine.set("appendfsync", "everysec");
  machine.set("restore-retention", "2");
  REQUIRE(machine.start());
  machine.crash();
  const std::string path = std::string(DurableMachine::kDirectory) + "/" + std::string(kCut);
  machine.disk().put(path, "a value");
  REQUIRE(machine.start());
  machine.advance_ms(8'000);
  CHECK(has(verdict_of(machine.node().modules()).describe(), kCut));
  REQUIRE(machine.disk().content(path));
  REQUIRE(machine.ask({"CLUSTER", "ACKNOWLEDGE"}) == "+OK\r\n");
  machine.advance_ms(3'000);
  CHECK_FALSE(machine.disk().content(path));
  CHECK_FALSE(has(verdict_of(machine.node().modules()).describe(), "writes-set-aside"));
}

}  // namespace
}  // namespace quoris::server::kept_files_test

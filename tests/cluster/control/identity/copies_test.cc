// Copies of a data directory, and empty nodes with a member's name, beside a running cluster.
#include <catch2/catch.hpp>

#include "base/conditions/table.h"
#include "tests/cluster/control/control_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing {

namespace {

struct CopiedCluster {
  ControlWorld world{3};
  TestNode& original = world.node(2);

  CopiedCluster() {
    world.start_all();
    settle();
  }

  void settle() {
    world.until([this] { return world.is_settled() && world.voters() == 3; }, 10'000, "settled");
    world.advance_ms(1'000);
  }

  TestNode& copy() {
    TestNode& node = world.add_node();
    node.copy_from(original);
    node.config.seeds.clear();
    return node;
  }

  const topology::Member& entry() { return *world.control(0).map().find_name("n3"); }

  void spread_rumor_of_later_start(size_t receiver) {
    membership::Rumors rumors;
    rumors.piggyback.mine.boot = world.control(1).boot();
    membership::Opinion& opinion = rumors.piggyback.opinions.emplace_back();
    opinion.member = entry().number;
    opinion.boot = BootNumber{7};
    bus::Channel<ControlMessages> channel(world.node(1).member().links());
    REQUIRE(channel.send(world.control(receiver).number(), rumors) == bus::SendResult::sent);
  }

  void check_undisturbed() {
    const LogIndex before = entry().changed;
    world.advance_ms(5'000);
    REQUIRE(original.is_up());
    CHECK(original.member().has_lease());
    CHECK(entry().changed == before);
    CHECK(world.control(0).gossip()->find(entry().number)->standing.boot == entry().boot);
  }
};

}  // namespace

TEST_CASE("copies: a copy that has found its original stays out for good", "[control]") {
  fails_with("identity: a copy does not look for its original");
  CopiedCluster cluster;
  TestNode& copy = cluster.copy();
  REQUIRE(copy.start());
  cluster.check_undisturbed();
  cluster.original.kill();
  copy.kill();
  REQUIRE(copy.start());
  cluster.world.advance_ms(3'000);
  CHECK(cluster.entry().boot == BootNumber{1});
  CHECK(copy.control().conditions().has(Condition::directory_copied));
  CHECK(copy.member().links().links().empty());
}

TEST_CASE("copies: the connected process wins against a copy that misses it", "[control]") {
  fails_with("identity: processes are told apart by address");
  CopiedCluster cluster;
  TestNode& copy = cluster.copy();
  if (GENERATE(true, false)) copy.config.announce_host = cluster.original.address();
  cluster.world.cut(2, 3);
  REQUIRE(copy.start());
  cluster.check_undisturbed();
  CHECK(copy.control().leader() == raft::kNobody);
}

TEST_CASE("copies: a rumor of a later start does not end a member", "[control]") {
  fails_with("identity: a rumor ends a running member");
  CopiedCluster cluster;
  cluster.spread_rumor_of_later_start(2);
  cluster.check_undisturbed();
}

TEST_CASE("copies: a rumor of a later start does not replace a connected member", "[control]") {
  fails_with("identity: a rumor replaces a connected member");
  CopiedCluster cluster;
  cluster.spread_rumor_of_later_start(0);
  cluster.check_undisturbed();
}

TEST_CASE("copies: a copy from an earlier run is refused whatever its boot number", "[control]") {
  fails_with("identity: only boots are compared");
  CopiedCluster cluster;
  TestNode& copy = cluster.copy();
  cluster.original.kill();
  REQUIRE(cluster.original.start());
  cluster.settle();
  cluster.original.kill();
  for (int starts = GENERATE(1, 3); starts > 0; --starts) {
    copy.kill();
    REQUIRE(copy.start());
  }
  cluster.world.until([&] { return !copy.is_up(); }, 5'000, "the copy gives up");
  CHECK_THAT(copy.fatal, Catch::Contains("has since run on another copy"));
  CHECK(copy.control().next_start().value().kind == StartMode::Kind::outdated);
  CHECK(cluster.entry().addresses.host == cluster.original.address());
  REQUIRE(cluster.original.start());
  cluster.settle();
}

TEST_CASE("copies: a member returns after any number of interrupted starts", "[control]") {
  CopiedCluster cluster;
  for (const size_t starts : {size_t{1}, bus::kStartTokensMax - 1, bus::kStartTokensMax + 1}) {
    for (size_t i = 0; i < starts; ++i) {
      cluster.original.kill();
      REQUIRE(cluster.original.start());
    }
    cluster.settle();
    CHECK(cluster.original.member().has_lease());
  }
}

TEST_CASE("copies: an empty namesake replaces a member only if started after its end",
          "[control]") {
  fails_with("identity: a duplicate waits for its namesake to stop");
  CopiedCluster cluster;
  TestNode& namesake = cluster.world.add_node();
  namesake.config.name = "n3";
  REQUIRE(namesake.start());
  cluster.world.advance_ms(12'000);
  cluster.original.kill();
  cluster.world.advance_ms(6'000);
  CHECK_FALSE(namesake.control().is_member());
  namesake.kill();
  REQUIRE(namesake.start());
  cluster.world.until([&] { return namesake.control().is_member(); }, 5'000, "it joins");
}

}  // namespace quoris::control::testing

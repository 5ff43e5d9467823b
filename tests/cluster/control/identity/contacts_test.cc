// A node is cut off and forgotten, and all members that it knows leave meanwhile.
#include <catch2/catch.hpp>

#include "cluster/control/identity/set_aside.h"
#include "cluster/topology/healing.h"
#include "tests/cluster/control/control_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing::contacts_test {
namespace {

// Node 0 is the founder, so it has no contacts at first.
struct Turnover {
  explicit Turnover(size_t size) : world(size) {
    world.node(0).config.partitions = 1;
    world.start_all();
    world.until([this] { return world.is_settled() && world.voters() >= 3; }, 15'000, "settled");
    world.advance_ms(2'000);
  }

  const topology::ClusterMap& map() { return world.control(witness).map(); }

  void propose(const topology::MapChange& change) {
    world.control(witness).propose(change, [](const ProposalResult& /*result*/) {});
  }

  void await_removal(NodeNumber number) {
    world.until([&] { return map().find(number) == nullptr; }, 15'000, "removed");
    world.advance_ms(1'000);
  }

  // REQUIRES: the node is dead or cut off.
  void forget_member(NodeNumber number) {
    world.until([&] { return map().find(number)->state == topology::MemberState::down; }, 10'000,
                "down");
    const topology::Member& member = *map().find(number);
    for (const auto& change : {forget(map(), member).front(), vacate(map(), member).back()}) {
      propose(change);
    }
    await_removal(number);
  }

  void kill_and_forget(size_t index) {
    const NodeNumber number = world.control(index).number();
    world.node(index).kill();
    forget_member(number);
  }

  void isolate_and_forget(size_t index) {
    world.isolate(index);
    forget_member(world.control(index).number());
  }

  void join_empty(size_t index) {
    TestNode& node = world.node(index);
    node.wipe();
    node.config.seeds = {{.host = world.node(witness).address(), .port = kClusterPort}};
    REQUIRE(node.start());
    world.until([&] { return node.control().leases().left_us() > 0; }, 10'000, "joined");
    world.advance_ms(2'000);
    witness = index;
  }

  void leave(size_t index) {
    const topology::Member& member = *map().find(world.control(index).number());
    const NodeNumber number = member.number;
    propose(topology::SetDeparting{
        .member = {.number = number, .boot = member.boot, .version = map().version}});
    await_removal(number);
    world.node(index).kill();
  }

  // The node learns that it was forgotten, and reaches a member again from quarantine. This cluster
  // shares no data, which is that member's objection. rejoin_test.cc covers the remaining steps.
  void check_finds_cluster(size_t index) {
    TestNode& node = world.node(index);
    world.mend();
    world.until([&] { return !node.is_up(); }, 10'000, "a restart");
    REQUIRE(node.control().next_start());
    node.config.mode = *node.control().next_start();
    REQUIRE(node.config.mode.kind == StartMode::Kind::forgotten);
    node.kill();
    REQUIRE(open_data_directory(node.disk(), rng, kDirectory, node.config.mode.is_quarantine()));
    node.lose_identity();
    REQUIRE(node.start());
    world.until([&] { return node.has_logged("waits to rejoin: its keys are not replicated yet"); },
                10'000, "an answer");
  }

  ControlWorld world;
  sim::SimRng rng{1, 1};
  size_t witness = 1;  // a member
};

}  // namespace

TEST_CASE("contacts: a node finds a forgotten member that has rejoined", "[control]") {
  fails_with("identity: a forgotten member's address is lost");
  Turnover cluster(4);
  cluster.kill_and_forget(3);
  cluster.isolate_and_forget(0);
  cluster.join_empty(3);
  cluster.leave(1);
  cluster.leave(2);
  cluster.check_finds_cluster(0);
}

TEST_CASE("contacts: a running node calls its seeds again", "[control]") {
  fails_with("identity: a node calls only the members of its map");
  Turnover cluster(4);
  cluster.leave(0);
  cluster.isolate_and_forget(3);
  cluster.join_empty(0);
  cluster.leave(1);
  cluster.leave(2);
  cluster.check_finds_cluster(3);
}

TEST_CASE("contacts: a node finds a new member at an old member's address", "[control]") {
  Turnover cluster(3);
  cluster.isolate_and_forget(0);
  cluster.leave(2);
  cluster.join_empty(2);
  cluster.leave(1);
  cluster.check_finds_cluster(0);
}

}  // namespace quoris::control::testing::contacts_test

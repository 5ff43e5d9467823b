// Voters whose directories go back in time: docs/internals/restores.md.
#include <array>
#include <catch2/catch.hpp>
#include <map>

#include "base/conditions/table.h"
#include "cluster/control/identity/directory_trust.h"
#include "cluster/control/identity/roll_call.h"
#include "cluster/raft/raft_files.h"
#include "persistence/paths.h"
#include "tests/cluster/control/control_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing::restores_test {
namespace {

// Two of three voters have snapshots that lack the setting "newer".
struct SnapshottedVoters {
  ControlWorld world{3};
  TestNode& intact = world.node(2);
  std::map<size_t, std::map<std::string, std::string>> snapshots;

  SnapshottedVoters() {
    world.start_all();
    settle();
    world.advance_ms(2'000);
    for (const size_t i : {0U, 1U}) {
      sim::SimDisk& disk = world.node(i).disk();
      const std::vector<std::string> names = disk.list(kDirectory).value();
      for (const std::string& name : names) {
        const std::string path = persistence::join(kDirectory, name);
        snapshots[i][path] = disk.content(path).value();
      }
    }
    intact.control().propose(topology::SetSetting{.name = "newer", .value = "yes"},
                             [](const ProposalResult& /*result*/) {});
    world.until([this] { return has_newer(2); }, 1'000, "the change");
  }

  void settle() {
    world.until([this] { return world.is_settled() && world.voters() == 3; }, 10'000, "settled");
  }

  bool has_newer(size_t node) { return world.control(node).map().find_setting("newer") != nullptr; }

  [[nodiscard]] bool has_leader() const { return world.leader() < world.size(); }

  StartMode::Kind marked_kind(size_t node) {
    return marked_start_mode(world.node(node).disk(), kDirectory, {}).kind;
  }

  void restart(size_t index) {
    TestNode& node = world.node(index);
    node.kill();
    REQUIRE(node.start());
    world.until([&] { return node.member().has_lease(); }, 5'000, "a lease");
  }

  // The restored voters go on without the intact one, which then returns.
  void fork_history() {
    intact.kill();
    restore();
    world.advance_ms(4'000);
    REQUIRE(has_leader());
    REQUIRE(intact.start());
    world.advance_ms(3'000);
  }

  void restore(bool is_doubtful = false) {
    for (const auto& [index, files] : snapshots) {
      TestNode& node = world.node(index);
      node.kill();
      for (const auto& [path, content] : files) node.disk().put(path, content);
      node.config.is_doubtful = is_doubtful;
      REQUIRE(node.start());
    }
  }

  void restart_restored() {
    for (const auto& [index, files] : snapshots) {
      TestNode& node = world.node(index);
      node.kill();
      node.config.is_doubtful = false;
      REQUIRE(node.start());
    }
  }
};

TEST_CASE("restores: doubtful voters wait for the intact one", "[control]") {
  fails_with("restore: a doubtful node votes after a second");
  SnapshottedVoters cluster;
  cluster.world.advance_ms(1'500);
  cluster.intact.kill();
  cluster.restore(true);
  cluster.world.advance_ms(20'000);
  REQUIRE_FALSE(cluster.has_leader());
  REQUIRE(cluster.intact.start());
  cluster.world.until([&] { return cluster.has_newer(0); }, 3'000, "the intact log wins");
}

TEST_CASE("restores: unconfirmed voters wait ten seconds for the intact one", "[control]") {
  fails_with("restore: an unconfirmed node votes after a second");
  SnapshottedVoters cluster;
  cluster.intact.kill();
  for (const size_t i : {0U, 1U}) cluster.world.node(i).config.is_unconfirmed = true;
  cluster.restore();
  cluster.world.advance_ms(9'900);
  REQUIRE_FALSE(cluster.has_leader());
  cluster.world.until([&] { return cluster.has_leader(); }, 1'000, "a leader");
}

TEST_CASE("restores: a rebooted voter stands for its whole log", "[control]") {
  fails_with("restore: a rebooted voter reports only its stored commit index");
  SnapshottedVoters cluster;
  cluster.intact.kill();
  REQUIRE(cluster.intact.disk().remove("data/quoris.raft-commit"));
  for (const size_t i : {0U, 1U, 2U}) cluster.world.node(i).config.is_unconfirmed = true;
  cluster.restore();
  cluster.world.advance_ms(3'000);
  // The intact voter answers the roll call, but is too slow to campaign first.
  REQUIRE(cluster.intact.start());
  cluster.world.until([&] { return !cluster.world.control(0).roll_call().is_waiting(); }, 2'000,
                      "the roll call ends");
  cluster.intact.pause();
  cluster.world.advance_ms(900);
  REQUIRE_FALSE(cluster.has_leader());
  cluster.intact.resume();
  cluster.world.until([&] { return cluster.has_newer(0); }, 3'000, "the intact log wins");
}

TEST_CASE("restores: a restart during the wait keeps the doubt", "[control]") {
  fails_with("restore: a restart ends the doubt");
  SnapshottedVoters cluster;
  cluster.intact.kill();
  cluster.restore(true);
  cluster.world.advance_ms(5'000);
  cluster.restart_restored();
  cluster.world.advance_ms(20'000);
  REQUIRE_FALSE(cluster.has_leader());
}

TEST_CASE("restores: a leader ends the doubt", "[control]") {
  SnapshottedVoters cluster;
  cluster.restore(true);
  cluster.settle();
  cluster.world.advance_ms(2'000);
  cluster.intact.kill();
  cluster.restart_restored();
  cluster.world.until([&] { return cluster.has_leader(); }, 3'000, "a leader");
}

TEST_CASE("restores: the wait for a dead voter ends", "[control]") {
  const bool is_doubtful = GENERATE(false, true);
  SnapshottedVoters cluster;
  cluster.intact.kill();
  cluster.restore(is_doubtful);
  cluster.world.advance_ms(is_doubtful ? 29'900 : 990);
  CHECK_FALSE(cluster.has_leader());
  cluster.world.until([&] { return cluster.has_leader(); }, 1'000, "a leader");
}

TEST_CASE("restores: lost calls do not make the wait last", "[control]") {
  SnapshottedVoters cluster;
  REQUIRE(cluster.intact.member().fault(std::to_array<std::string_view>({"DROP", "100"})));
  cluster.restore(true);
  cluster.world.advance_ms(8'000);
  REQUIRE_FALSE(cluster.has_leader());
  REQUIRE(cluster.intact.member().fault(std::to_array<std::string_view>({"CLEAR"})));
  cluster.world.until([&] { return cluster.has_newer(0); }, 4'000, "the intact log wins");
}

TEST_CASE("restores: an emptied voter is not awaited", "[control]") {
  SnapshottedVoters cluster;
  cluster.intact.kill();
  cluster.intact.wipe();
  REQUIRE(cluster.intact.start());
  cluster.restore(true);
  cluster.world.until([&] { return cluster.has_leader(); }, 3'000, "a leader");
}

TEST_CASE("restores: a restored majority does not outvote a connected voter", "[control]") {
  fails_with("restore: a vote ignores what others have committed");
  SnapshottedVoters cluster;
  cluster.restore();
  // The intact voter answers the roll call, but is too slow to campaign first.
  cluster.world.advance_ms(390);
  cluster.intact.pause();
  cluster.world.advance_ms(1'200);
  REQUIRE_FALSE(cluster.has_leader());
  cluster.intact.resume();
  cluster.world.until([&] { return cluster.has_newer(0); }, 3'000, "the intact log wins");
}

TEST_CASE("restores: a voter still counts just after its link has ended", "[control]") {
  fails_with("restore: a broken link lifts the floor");
  SnapshottedVoters cluster;
  cluster.restore();
  cluster.world.advance_ms(390);
  cluster.intact.kill();
  cluster.world.advance_ms(800);
  CHECK_FALSE(cluster.has_leader());
  cluster.world.until([&] { return cluster.has_leader(); }, 1'500, "the wait ends");
}

TEST_CASE("restores: the first lease waits for the start token", "[control]") {
  fails_with("restore: a lease precedes the token");
  SnapshottedVoters cluster;
  cluster.intact.kill();
  REQUIRE(cluster.intact.start());
  // A long command defers the callback that proposes the token, and slow disks delay its commit.
  cluster.intact.control().begin_breath();
  for (const size_t i : {0U, 1U}) cluster.world.node(i).disk().set_latency_us(400'000);
  cluster.world.until([&] { return cluster.intact.member().has_lease(); }, 10'000, "a lease");
  CHECK_FALSE(cluster.intact.control().announcer().awaits_token());
}

TEST_CASE("restores: one refusal quarantines a starting node", "[control]") {
  fails_with("restore: one refusal is ignored");
  SnapshottedVoters cluster;
  cluster.restart(1);
  cluster.restore();
  cluster.world.advance_ms(400);
  REQUIRE_FALSE(cluster.world.node(1).is_up());
  CHECK(cluster.world.control(1).next_start().value().kind == StartMode::Kind::outdated);
  cluster.world.node(1).kill();
  cluster.world.advance_ms(7'000);
  CHECK(cluster.has_newer(0));
  CHECK_FALSE(cluster.intact.control().conditions().has(Condition::history_diverged));
}

TEST_CASE("restores: a quarantine lasts until its marker is deleted", "[control]") {
  fails_with("restore: a refusal is forgotten");
  SnapshottedVoters cluster;
  cluster.restart(1);
  cluster.restore();
  cluster.world.advance_ms(400);
  cluster.world.node(1).kill();
  REQUIRE(cluster.marked_kind(1) == StartMode::Kind::outdated);
  REQUIRE(cluster.world.node(1).disk().remove("data/quoris.outdated"));
  CHECK(cluster.marked_kind(1) == StartMode::Kind::normal);
}

TEST_CASE("restores: a stored marker that names an earlier start lapses", "[control]") {
  fails_with("restore: a marker outlasts a rollback");
  SnapshottedVoters cluster;
  cluster.restart(1);
  cluster.restore();
  cluster.world.advance_ms(400);
  cluster.world.node(1).kill();
  sim::SimDisk& disk = cluster.world.node(1).disk();
  REQUIRE(disk.content("data/quoris.outdated"));
  NodeFile file = read_node_file(disk, kDirectory).value().value();
  REQUIRE(raft::replace_file(disk, kDirectory, "quoris.outdated",
                             fmt::format("{:016x}\n", file.tokens.back())));
  CHECK(cluster.marked_kind(1) == StartMode::Kind::outdated);
  file.tokens.push_back(1);
  REQUIRE(write_node_file(disk, kDirectory, file));
  CHECK(cluster.marked_kind(1) == StartMode::Kind::normal);
  CHECK_FALSE(disk.content("data/quoris.outdated"));
}

TEST_CASE("restores: both sides of a running fork report it and keep running", "[control]") {
  fails_with("restore: a running fork is not reported");
  SnapshottedVoters cluster;
  for (const size_t i : {0U, 1U}) cluster.restart(i);
  cluster.world.advance_ms(200);
  cluster.world.isolate(2);
  cluster.restore();
  cluster.world.advance_ms(4'000);
  cluster.world.mend();
  cluster.world.advance_ms(12'000);
  for (const size_t i : {0U, 1U, 2U}) {
    REQUIRE(cluster.world.node(i).is_up());
    REQUIRE(cluster.world.control(i).conditions().has(Condition::history_diverged));
  }
  cluster.intact.kill();
  cluster.world.advance_ms(6'000);
  CHECK_FALSE(cluster.world.control(0).conditions().has(Condition::history_diverged));
}

TEST_CASE("restores: a killed voter notices that its last commit is contradicted", "[control]") {
  fails_with("restore: the commit index is stored late");
  SnapshottedVoters cluster;
  cluster.fork_history();
  CHECK(cluster.marked_kind(2) == StartMode::Kind::diverged);
}

TEST_CASE("restores: a claimed founder takes its members into quarantine", "[control]") {
  fails_with("control: a claim stops only the founder");
  SnapshottedVoters cluster;
  const auto kind = GENERATE(StartMode::Kind::claimed, StartMode::Kind::diverged);
  TestNode& founder = cluster.world.node(0);
  founder.kill();
  founder.config.mode = {.kind = kind};
  founder.lose_identity();
  REQUIRE(founder.start());
  cluster.world.advance_ms(3'000);
  for (const size_t i : {1U, 2U})
    CHECK(cluster.marked_kind(i) == (kind == StartMode::Kind::claimed ? kind : StartMode().kind));
}

TEST_CASE("restores: two elections from the same snapshots get different terms", "[control]") {
  fails_with("restore: a fork reuses a term");
  SnapshottedVoters cluster;
  cluster.intact.kill();
  const auto elect = [&cluster] {
    cluster.restore();
    cluster.world.until([&] { return cluster.has_leader(); }, 3'000, "a leader");
    return cluster.world.control(0).raft()->term();
  };
  const Term first = elect();
  CHECK(elect() != first);
}

}  // namespace
}  // namespace quoris::control::testing::restores_test

// A replica's volume goes back to a snapshot, and must not erase the writes of an intact replica.
#include <catch2/catch.hpp>

#include "base/conditions/table.h"
#include "cluster/control/control.h"
#include "cluster/topology/losses.h"
#include "persistence/paths.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::restored_volumes_test {
namespace {

// Only kReplica1 and kPrimaryX have the last write of x, from a later epoch than the snapshot. Both
// were killed, and one of them is back on its snapshot. The Raft leader keeps its majority.
struct RestoredVolume {
  explicit RestoredVolume(const std::string& appendfsync, Role restored = kReplica1)
      : cluster({.settings = {{"appendfsync", appendfsync}}}) {
    Connection& client = cluster.connect();
    client.expect("SET x old", "OK");
    cluster.run(1'100);
    SimDisk& disk = machine(restored).disk();
    const std::vector<std::string> names = disk.list(Machine::kDirectory).value();
    std::map<std::string, std::string> snapshot;
    for (const std::string& name : names) {
      // With old Raft files, the leader would notice the restore before any replica does.
      if (name.find("raft") != std::string::npos) continue;
      const std::string path = persistence::join(Machine::kDirectory, name);
      snapshot[path] = disk.content(path).value();
    }
    cluster.set_primary("x", kPrimaryX);
    cluster.kill({kReplica2});
    client.expect("SET x new", "OK");
    cluster.run(200);
    for (const Role node : {kReplica1, kPrimaryX}) machine(node).kill();
    SimRng rng(1);
    disk.crash(rng);
    for (const auto& [path, content] : snapshot) disk.put(path, content);
  }

  Machine& machine(Role node) { return cluster.world().machine(node); }

  std::string read_after_starting(const Roles& nodes) {
    for (const Role node : nodes) cluster.start(node);
    cluster.run(4'000);
    return cluster.connect().ask("GET x");
  }

  bool waits_for_the_intact_replica() {
    return read_after_starting(kReplicas).starts_with("-") &&
           read_after_starting({kPrimaryX}) == "new";
  }

  // The restored and the stale replica serve old data, and then the intact one returns.
  bool quarantines(Role intact) {
    REQUIRE(read_after_starting({kReplica2, intact == kReplica1 ? kPrimaryX : kReplica1}) == "old");
    REQUIRE(read_after_starting({intact}) == "old");
    cluster.run(4'000);
    control::Control* const node = machine(intact).control();
    return node != nullptr && node->is_quarantined() &&
           node->conditions().has(Condition::history_diverged);
  }

  ScriptedCluster cluster;
};

TEST_CASE("restores: a snapshot from an earlier epoch does not count", "[sim][stories]") {
  tell("restore: a doubtful replica claims only its epoch",
       [] { return RestoredVolume("everysec").waits_for_the_intact_replica(); });
}

TEST_CASE("restores: a directory that has outrun its tokens does not count", "[sim][stories]") {
  tell("restore: many starts hide a copy", [] {
    RestoredVolume story("always");
    SimDisk& disk = story.machine(kReplica1).disk();
    control::NodeFile file = control::read_node_file(disk, Machine::kDirectory).value().value();
    file.boot = BootNumber{raw(file.boot) + bus::kStartTokensMax};
    REQUIRE(control::write_node_file(disk, Machine::kDirectory, file));
    return story.waits_for_the_intact_replica();
  });
}

TEST_CASE("restores: an outvoted replica keeps its committed writes", "[sim][stories]") {
  tell("restore: only primaries know what is committed",
       [] { return RestoredVolume("always", kPrimaryX).quarantines(kReplica1); });
}

TEST_CASE("restores: an outvoted primary stays in quarantine", "[sim][stories]") {
  tell("restore: a diverged node rejoins",
       [] { return RestoredVolume("always").quarantines(kPrimaryX); });
}

TEST_CASE("restores: members report a diverged node while it runs", "[sim][stories]") {
  tell("restore: only the diverged node reports it", [] {
    RestoredVolume story("always");
    REQUIRE(story.quarantines(kPrimaryX));
    const auto& conditions = story.machine(kCoordinator).control()->conditions();
    if (!conditions.has(Condition::history_diverged)) return false;
    story.machine(kPrimaryX).kill();
    story.cluster.run(5'500);
    return !conditions.has(Condition::history_diverged);
  });
}

TEST_CASE("restores: a recorded loss lets a replica discard committed writes", "[sim][stories]") {
  tell("restore: a recorded loss explains nothing", [] {
    RestoredVolume story("always");
    const data::PartitionEpoch where = story.cluster.partition_epoch("x");
    const topology::NewLosses losses = {{where.partition, {.epoch = Epoch{raw(where.epoch) + 1}}}};
    story.machine(kCoordinator).post([&losses](control::Control& leader) {
      leader.propose(topology::record_losses(leader.map(), losses, 0),
                     [](const control::ProposalResult& /*result*/) {});
    });
    return !story.quarantines(kPrimaryX);
  });
}

}  // namespace
}  // namespace quoris::sim::stories::restored_volumes_test

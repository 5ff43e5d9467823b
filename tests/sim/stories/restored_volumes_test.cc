// A replica's volume goes back to a snapshot, and must not erase the writes of an intact replica.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>

#include "base/conditions/table.h"
#include "cluster/control/control.h"
#include "cluster/data/replica/discarded_writes.h"
#include "cluster/topology/losses.h"
#include "monitoring/verdict/verdict.h"
#include "persistence/paths.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/platform/volumes.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::restored_volumes_test {
namespace {

enum class Return : uint8_t { reboot, remount, file_copy };

struct Restore {
  std::string appendfsync = "always";
  Role restored = kReplica1;
  Return by = Return::reboot;
  bool intact_saves = false;
};

// Passes the partition of x back and forth between kReplicas, with a write in each epoch.
void change_primaries(ScriptedCluster& cluster, size_t times) {
  if (times == 0) return;
  Connection& client = cluster.connect();
  for (size_t i = 0; i < times; ++i) {
    cluster.set_primary("x", kReplicas[i % 2]);
    client.expect("SET {x}other 1", "OK");
  }
  cluster.run(1'100);  // primaries shorten their histories once a second
}

constexpr size_t kManyEpochs = data::ReplicaState::kRecentEpochs + 4;

// Only kReplica1 and kPrimaryX have the last write of x, from a later epoch than the snapshot. Both
// were killed a good 0.1 s later, and one of them is back on its snapshot. Under `always` the other
// has lost power. The Raft leader keeps its majority.
struct RestoredVolume {
  explicit RestoredVolume(const Restore& how = {})
      : cluster({.settings = {{"appendfsync", how.appendfsync}}}) {
    const Role intact = how.restored == kReplica1 ? kPrimaryX : kReplica1;
    Connection& client = cluster.connect();
    client.expect("SET x old", "OK");
    cluster.run(1'100);
    VolumeSnapshot snapshot = snapshot_volume(machine(how.restored));
    if (how.by == Return::file_copy) snapshot = as_file_copy(snapshot);
    cluster.set_primary("x", kPrimaryX);
    cluster.kill({kReplica2});
    client.expect("SET x new", "OK");
    cluster.run(105);
    if (how.intact_saves) cluster.connect(intact).expect("SAVE", "OK");
    for (const Role node : {kReplica1, kPrimaryX}) machine(node).kill();
    SimRng rng(1);
    if (how.appendfsync == "always") machine(intact).disk().crash(rng);
    if (how.by != Return::remount) {
      // With old Raft files, the leader would notice the restore before any replica does.
      roll_back_data(machine(how.restored), snapshot, rng);
      return;
    }
    SimDisk& disk = machine(how.restored).disk();
    disk.remount(rng);
    for (const auto& [path, file] : snapshot) {
      if (path.find("raft") == std::string::npos) disk.put(path, file.content, file.id);
    }
  }

  Machine& machine(Role node) { return cluster.world().machine(node); }

  std::string read_after_starting(const Roles& nodes, uint64_t wait_ms = 4'000) {
    for (const Role node : nodes) cluster.start(node);
    cluster.run(wait_ms);
    return cluster.connect().ask("GET x");
  }

  bool waits_for_the_intact_replica() {
    return read_after_starting(kReplicas, 15'000).starts_with("-") &&
           read_after_starting({kPrimaryX}) == "new";
  }

  // The intact node is marked as down meanwhile.
  bool waits_for_a_late_replica() {
    for (const Role node : kReplicas) cluster.start(node);
    cluster.run(8'000);
    return read_after_starting({kPrimaryX}) == "new";
  }

  // The restored and the stale replica serve old data, and then the intact one returns.
  bool quarantines(Role intact, size_t new_epochs = 0) {
    REQUIRE(read_after_starting({kReplica2, intact == kReplica1 ? kPrimaryX : kReplica1}, 12'000) ==
            "old");
    change_primaries(cluster, new_epochs);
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
       [] { return RestoredVolume({.appendfsync = "everysec"}).waits_for_the_intact_replica(); });
}

TEST_CASE("restores: a directory that has outrun its tokens does not count", "[sim][stories]") {
  tell("restore: many starts hide a copy", [] {
    RestoredVolume story;
    SimDisk& disk = story.machine(kReplica1).disk();
    control::NodeFile file = control::read_node_file(disk, Machine::kDirectory).value().value();
    file.boot = BootNumber{raw(file.boot) + bus::kStartTokensMax};
    REQUIRE(control::write_node_file(disk, Machine::kDirectory, file));
    return story.waits_for_the_intact_replica();
  });
}

TEST_CASE("restores: a copy of the files does not count after a reboot", "[sim][stories]") {
  tell("restore: a reboot hides a copy",
       [] { return RestoredVolume({.by = Return::file_copy}).waits_for_the_intact_replica(); });
}

TEST_CASE("restores: a rebooted replica waits for one that is down", "[sim][stories]") {
  tell("restore: an unconfirmed replica decides a takeover at once",
       [] { return RestoredVolume().waits_for_a_late_replica(); });
}

TEST_CASE("restores: a remounted replica waits, but not for ever", "[sim][stories]") {
  tell("restore: a remount counts as a kill",
       [] { return RestoredVolume({.by = Return::remount}).waits_for_a_late_replica(); });
  CHECK(RestoredVolume({.by = Return::remount}).quarantines(kPrimaryX));
}

TEST_CASE("restores: a restart leaves a rebooted replica unconfirmed", "[sim][stories]") {
  tell("restore: a restart confirms the replicas", [] {
    RestoredVolume story;
    story.cluster.start(kReplica1);
    story.cluster.run(2'000);
    story.machine(kReplica1).kill();
    return story.waits_for_a_late_replica();
  });
}

TEST_CASE("restores: a rebooted replica that was in sync delays no failover", "[sim][stories]") {
  tell("restore: a replica stays unconfirmed", [] {
    ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
    Connection& client = cluster.connect();
    client.expect("SET x 1", "OK");
    cluster.cut_power(kReplica1);
    cluster.run();
    cluster.start(kReplica1);
    cluster.run(3'000);
    // Nor does a later kill bring the wait back.
    cluster.world().machine(kReplica1).kill();
    cluster.start(kReplica1);
    cluster.run(1'000);
    cluster.kill({kPrimaryX});
    const uint64_t began_us = cluster.world().now_us();
    return client.ask("INCR x") == "2" && cluster.world().now_us() < began_us + 1'000'000;
  });
}

TEST_CASE("restores: two replicas serve by themselves after a power cut", "[sim][stories]") {
  ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
  cluster.connect().expect("SET x 1", "OK");
  for (const Role node : {kPrimaryX, kReplica1, kReplica2}) cluster.cut_power(node);
  cluster.run();
  for (const Role node : kReplicas) cluster.start(node);
  cluster.run(12'000);
  cluster.connect().expect("INCR x", "2");
  CHECK(topology::unacknowledged_losses(*newest_map(cluster.world())).partitions == 0);
}

TEST_CASE("restores: a spare calls no keys available while a takeover waits", "[sim][stories]") {
  tell("verdict: a takeover counts as service", [] {
    ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
    Connection& client = cluster.connect();
    client.expect("SET x 1", "OK");
    for (const Role node : {kPrimaryX, kReplica1, kReplica2}) cluster.cut_power(node);
    cluster.run();
    for (const Role node : kReplicas) cluster.start(node);
    const auto claims_service = [&] {
      server::Node& spare = *cluster.world().machine(kCoordinator).node();
      return std::ranges::any_of(server::verdict_of(spare.modules()).conditions,
                                 [](const auto& each) { return each.effect.starts_with("All"); });
    };
    cluster.run(7'000);
    if (claims_service()) return false;
    cluster.run(8'000);
    client.expect("INCR x", "2");
    return claims_service();
  });
}

TEST_CASE("restores: the log of an idle node ends with one commit record", "[sim][stories]") {
  ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
  const auto log_end = [&cluster] {
    return cluster.world().machine(kReplica1).node()->storage().durability().end_of_turn();
  };
  cluster.connect().expect("SET x 1", "OK");
  cluster.run(3'000);
  const persistence::LogPosition idle_end = log_end();
  cluster.run(5'000);
  CHECK(log_end() == idle_end);
}

TEST_CASE("restores: a commit position survives a power cut", "[sim][stories]") {
  tell("restore: a start forgets the commit positions",
       [] { return RestoredVolume().quarantines(kPrimaryX); });
}

TEST_CASE("restores: a commit position counts after many primary changes", "[sim][stories]") {
  tell("restore: old epochs are always forgotten",
       [] { return RestoredVolume().quarantines(kPrimaryX, kManyEpochs); });
}

TEST_CASE("restores: a long absence is no alarm, and old epochs go after it", "[sim][stories]") {
  ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
  cluster.connect().expect("SET x 1", "OK");
  cluster.run(200);
  cluster.kill({kPrimaryX});
  change_primaries(cluster, kManyEpochs);
  const PartitionIndex partition = cluster.partition_epoch("x").partition;
  const auto replica_at = [&](Role node) -> const data::Replica& {
    return replicator_of(cluster.world().machine(node))->partition(partition).replica();
  };
  CHECK(replica_at(kReplica1).state().past.size() > kManyEpochs);
  cluster.start(kPrimaryX);
  cluster.run(3'000);
  CHECK(replica_at(kPrimaryX).is_in_sync());
  change_primaries(cluster, 2);
  for (const Role node : {kPrimaryX, kReplica1, kReplica2}) {
    CHECK(replica_at(node).state().past.size() <= data::ReplicaState::kRecentEpochs + 4);
  }
}

TEST_CASE("restores: the last commit is logged without a further write", "[sim][stories]") {
  tell("restore: an idle node logs no commit",
       [] { return RestoredVolume({.restored = kPrimaryX}).quarantines(kReplica1); });
}

TEST_CASE("restores: a commit position survives a snapshot", "[sim][stories]") {
  tell("restore: a snapshot drops the commit positions",
       [] { return RestoredVolume({.intact_saves = true}).quarantines(kPrimaryX); });
}

TEST_CASE("restores: uncommitted writes go to a file without a warning", "[sim][stories]") {
  tell("restore: an outvoted replica keeps nothing", [] {
    ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
    Machine& machine = cluster.world().machine(kPrimaryX);
    const auto path_of = [](size_t number) {
      return fmt::format("{}/{}{:013}.aof", Machine::kDirectory, data::kDiscardedPrefix, number);
    };
    for (size_t i = 0; i < data::kDiscardedFilesMax; ++i) machine.disk().put(path_of(i), "");
    cluster.connect().expect("SET x committed", "OK");
    const Hold& changes = cluster.hold<data::Change>(kPrimaryX, kReplicas);
    cluster.connect(kPrimaryX).send("SET x unreplicated");
    cluster.await(changes);
    cluster.kill({kPrimaryX});
    cluster.release(changes);
    cluster.start(kPrimaryX);
    cluster.run(3'000);
    cluster.connect(kPrimaryX).expect("GET x", "committed");
    REQUIRE_FALSE(machine.control()->conditions().has(Condition::history_diverged));
    VolumeSnapshot files = snapshot_volume(machine);
    std::erase_if(files, [](const auto& file) { return !file.first.ends_with(".aof"); });
    REQUIRE(files.size() == data::kDiscardedFilesMax);
    const std::string saved = machine.disk().durable_content(files.rbegin()->first).value();
    return !files.contains(path_of(0)) &&
           saved.find("RESTORE\r\n$1\r\nx\r\n") != std::string::npos &&
           saved.find("unreplicated") != std::string::npos;
  });
}

TEST_CASE("restores: an outvoted replica keeps its committed writes", "[sim][stories]") {
  tell("restore: only primaries know what is committed",
       [] { return RestoredVolume({.restored = kPrimaryX}).quarantines(kReplica1); });
}

TEST_CASE("restores: an outvoted primary stays in quarantine", "[sim][stories]") {
  tell("restore: a diverged node rejoins", [] { return RestoredVolume().quarantines(kPrimaryX); });
}

TEST_CASE("restores: members report a diverged node while it runs", "[sim][stories]") {
  tell("restore: only the diverged node reports it", [] {
    RestoredVolume story;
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
    RestoredVolume story;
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

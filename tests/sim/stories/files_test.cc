// What a member makes of files that have changed without a reboot.
#include <catch2/catch.hpp>

#include "cluster/raft/raft_files.h"
#include "persistence/end_mark.h"
#include "persistence/log_files.h"
#include "persistence/paths.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::files_test {
namespace {

std::string path_of(std::string_view name) { return persistence::join(Machine::kDirectory, name); }

// kReplica2 has missed the last write of x. Then its other two replicas were killed.
struct Outage {
  Outage() {
    client.expect("SET x old", "OK");
    cluster.kill({kReplica2});
    log = path_of(persistence::find_log_files(disk, Machine::kDirectory)->chain.back().name);
    old_log = disk.content(log).value();
    old_mark = disk.content(mark).value();
    client.expect("SET x new", "OK");
    for (const Role node : {kReplica1, kPrimaryX}) cluster.world().machine(node).kill();
  }

  std::string read_after_starting(const Roles& nodes) {
    for (const Role node : nodes) cluster.start(node);
    cluster.run(4'000);
    return cluster.connect().ask("GET x");
  }

  bool waits_for_the_complete_replica() {
    return read_after_starting(kReplicas).starts_with("-") &&
           read_after_starting({kPrimaryX}) == "new";
  }

  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  SimDisk& disk = cluster.world().machine(kReplica1).disk();
  std::string mark = path_of(persistence::kEndMarkName);
  std::string log;
  std::string old_log;
  std::string old_mark;
};

TEST_CASE("files: a replica that was killed inside a write counts for a majority",
          "[sim][stories]") {
  tell("files: a torn write counts as a loss", [] {
    Outage outage;
    outage.disk.put(outage.log, outage.disk.content(outage.log).value() + "half a frame");
    return outage.read_after_starting(kReplicas) == "new";
  });
}

TEST_CASE("files: replicas whose disks filled up while they were stopped start and serve reads",
          "[sim][stories]") {
  tell("disk space: a start doesn't use the reserve", [] {
    Outage outage;
    for (const Role node : {kReplica1, kPrimaryX}) {
      SimDisk& disk = outage.cluster.world().machine(node).disk();
      disk.set_capacity(disk.bytes_used());
    }
    return outage.read_after_starting({kReplica1, kPrimaryX}) == "new";
  });
}

TEST_CASE("files: a node that was cut off learns that its peers' disks have room again",
          "[sim][stories]") {
  tell("disk space: room is announced only once", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const auto write = [&client] { return client.ask("CONSISTENCY ANY SET x 1"); };
    for (const Role node : kReplicas) {
      SimDisk& disk = cluster.world().machine(node).disk();
      disk.set_capacity(disk.bytes_used() + 10'000);
    }
    cluster.run(2'000);
    REQUIRE_THAT(write(), Catch::Contains("MISCONF"));
    cluster.with_network_partition({kCoordinator}, [&] {
      for (const Role node : kReplicas) cluster.world().machine(node).disk().heal();
      cluster.run(4'000);
    });
    cluster.run(3'000);
    return write() == "OK";
  });
}

TEST_CASE("files: a log that is cut between two frames does not count", "[sim][stories]") {
  tell("files: a shortened log counts as complete", [] {
    Outage outage;
    outage.disk.cut_off(outage.log, outage.old_log.size());
    return outage.waits_for_the_complete_replica();
  });
}

TEST_CASE("files: a log that is cut inside a frame does not count, even without a mark",
          "[sim][stories]") {
  Outage outage;
  outage.disk.cut_off(outage.log, outage.old_log.size() + 5);
  REQUIRE(outage.disk.remove(outage.mark));
  CHECK(outage.waits_for_the_complete_replica());
}

TEST_CASE("files: an earlier copy of a log and its mark does not count", "[sim][stories]") {
  tell("files: a copied log counts as complete", [] {
    Outage outage;
    outage.disk.put(outage.log, outage.old_log);
    outage.disk.put(outage.mark, outage.old_mark);
    return outage.waits_for_the_complete_replica();
  });
}

TEST_CASE("files: a member rewrites its emptied directory, with its vote", "[sim][stories]") {
  tell("files: Raft's files are not rewritten", [] {
    ScriptedCluster cluster;
    cluster.connect().expect("SET x 1", "OK");
    Machine& machine = cluster.world().machine(kCoordinator);
    const raft::HardState before =
        raft::read_hard_state(machine.disk(), Machine::kDirectory).value();
    const Roles emptied = {kCoordinator, kPrimaryX, kReplica1, kReplica2};
    for (const Role node : emptied) {
      SimDisk& disk = cluster.world().machine(node).disk();
      const std::vector<std::string> names = disk.list(Machine::kDirectory).value();
      for (const std::string& name : names) REQUIRE(disk.remove(path_of(name)));
    }
    cluster.run(2'500);
    if (machine.disk().is_lost(path_of(raft::kLogName), 1)) return false;
    const auto after = raft::read_hard_state(machine.disk(), Machine::kDirectory);
    if (!after || after->term != before.term || after->vote != before.vote) return false;
    for (const Role node : emptied) cluster.world().machine(node).kill();
    for (const Role node : {kCoordinator, kReplica1, kReplica2}) cluster.start(node);
    cluster.run(4'000);
    return cluster.connect().ask("INCR x") == "2";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::files_test

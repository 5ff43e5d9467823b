// Losses of data: who must consent, how they are reported, and what follows a recovery.
#include <catch2/catch.hpp>

#include "cluster/control/offline/recover.h"
#include "cluster/raft/raft_files.h"
#include "cluster/topology/losses.h"
#include "monitoring/verdict/verdict.h"
#include "persistence/paths.h"
#include "routing/shared_data.h"
#include "sim/cluster_looks.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::lost_data_test {
namespace {

// These hold most replicas of x, but no majority of the votes.
const Roles lost_holders = {kPrimaryX, kPrimaryY};

struct Site {
  explicit Site(const std::string& appendfsync = "always")
      : cluster({.replicas = {{"x", {kPrimaryX, kPrimaryY, kReplica1}}},
                 .settings = {{"appendfsync", appendfsync}},
                 .has_large_items = true}) {
    client.expect("CONSISTENCY ALL SET x 1", "OK");
  }

  Machine& machine(Role node) { return cluster.world().machine(node); }

  const topology::ClusterMap& map() { return machine(kCoordinator).member()->map(); }

  bool shows(Condition condition, Role node = kCoordinator) {
    return server::verdict_of(machine(node).node()->modules()).has(condition);
  }

  bool serves() { return client.ask("GET x") == "1"; }

  void empty_the_holders(const std::string& policy) {
    client.expect("CONFIG SET on-data-loss " + policy, "OK");
    cluster.kill(lost_holders);
    client.expect("CLUSTER REBALANCE RESUME", "OK");
    for (const Role node : lost_holders) {
      machine(node).wipe();
      cluster.start(node);
    }
    cluster.run(3'000);
  }

  void recover(Role node) {
    SimRng rng{1, 1};
    REQUIRE(control::recover_as_new_cluster(machine(node).disk(), rng, Machine::kDirectory,
                                            [](std::string_view /*line*/) {}));
    cluster.start(node);
  }

  ScriptedCluster cluster;
  Connection& client = cluster.connect();
};

TEST_CASE("lost data: empty namesakes wait for FORCE, which leaves no warning", "[sim][stories]") {
  tell("loss: an empty namesake acts as FORCE", [] {
    Site site;
    site.empty_the_holders("auto");
    if (site.serves()) return false;
    const std::string advice = site.client.ask("INFO conditions");
    const size_t begin = advice.find("CLUSTER REMOVE ");
    site.client.expect(advice.substr(begin, advice.find("FORCE", begin) - begin) + "FORCE", "OK");
    site.cluster.run(3'000);
    return site.serves() && !has_unacknowledged_loss(site.map()) &&
           last_loss_epoch(site.map(), site.cluster.partition_epoch("x").partition) != Epoch{0};
  });
}

TEST_CASE("lost data: `continue` warns until the loss is acknowledged", "[sim][stories]") {
  Site site;
  site.empty_the_holders("continue");
  CHECK(site.serves());
  CHECK(site.shows(Condition::possible_loss));
  site.client.expect("CLUSTER ACKNOWLEDGE", "OK");
  CHECK_FALSE(site.shows(Condition::possible_loss));
  site.client.expect("CLUSTER ACKNOWLEDGE", "OK");
}

TEST_CASE("lost data: a cache continues, with a notice that expires", "[sim][stories]") {
  tell("loss: a cache waits for consent", [] {
    Site site;
    site.client.expect("CLUSTER CONFIG SET maxmemory-policy allkeys-lru", "OK");
    site.empty_the_holders("auto");
    server::CacheLosses losses;
    return site.serves() && site.shows(Condition::possible_loss_tolerated) &&
           !losses.next_change(site.map(), 0) &&
           losses.next_change(site.map(), server::CacheLosses::kNoticeNs);
  });
}

TEST_CASE("lost data: a node without a log is no cache", "[sim][stories]") {
  server::SettingValues values;
  values.appendonly = false;
  CHECK_FALSE(server::tolerates_loss(values));
}

TEST_CASE("lost data: the map has a power cut's loss before the epoch begins", "[sim][stories]") {
  tell("loss: a primary serves before its loss is recorded", [] {
    Site site("everysec");
    const Roles replicas = {kPrimaryX, kPrimaryY, kReplica1};
    for (const Role node : replicas) site.cluster.cut_power(node);
    for (const Role node : replicas) site.machine(node).power_on();
    site.cluster.run_until("a takeover", [&] {
      return std::ranges::any_of(replicas, [&](Role node) {
        Machine& machine = site.machine(node);
        return replicator_of(machine) != nullptr &&
               machine.node()->shared_data()->replication().status().total.losses > 0;
      });
    });
    return site.shows(Condition::possible_loss);
  });
}

TEST_CASE("lost data: damaged nodes rejoin after the FORCE that they needed", "[sim][stories]") {
  tell("loss: FORCE bans a node that waits to rejoin", [] {
    Site site;
    site.cluster.kill(lost_holders);
    for (const Role node : lost_holders) {
      Machine& machine = site.machine(node);
      REQUIRE(machine.disk().remove(persistence::join(Machine::kDirectory, raft::kStateName)));
      machine.expect_rejoin();
      machine.start();
    }
    site.cluster.run(5'000);
    site.client.expect("CLUSTER REBALANCE RESUME", "OK");
    for (const Role node : lost_holders) {
      site.client.expect("CLUSTER REMOVE " + site.machine(node).node_name() + " FORCE", "OK");
    }
    site.cluster.run(8'000);
    return site.serves() && raw(site.map().next_number) == kRoles + lost_holders.size() + 1;
  });
}

TEST_CASE("lost data: a recovered and a running cluster report each other", "[sim][stories]") {
  tell("loss: a recovery forgets its former cluster", [] {
    Site site;
    site.cluster.kill({kReplica1});
    site.recover(kReplica1);
    site.cluster.run(3'000);
    if (!site.shows(Condition::second_cluster, kReplica1)) return false;
    if (!site.shows(Condition::second_cluster) || !site.serves()) return false;
    site.machine(kReplica1).kill();
    site.cluster.run(13'000);
    return !site.shows(Condition::second_cluster);
  });
}

TEST_CASE("lost data: a former member doesn't start beside a recovery", "[sim][stories]") {
  tell("loss: former members start beside their recovered cluster", [] {
    Site site;
    for (uint8_t i = 0; i < kRoles; ++i) site.machine(Role{i}).kill();
    site.recover(kReplica1);
    site.cluster.run(1'500);
    Machine& former = site.machine(kPrimaryX);
    former.expect_rejoin();
    former.start();
    site.cluster.run(3'000);
    return former.control() != nullptr && former.control()->is_quarantined();
  });
}

}  // namespace
}  // namespace quoris::sim::stories::lost_data_test

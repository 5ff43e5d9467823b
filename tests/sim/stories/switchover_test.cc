// FAILOVER's safety rules. docs/internals/journal.md, "Switchover".
#include <catch2/catch.hpp>
#include <string>

#include "server/storage/local_journal.h"
#include "sim/cluster_looks.h"
#include "sites/followers/followers.h"
#include "sites/replicaof/replicaof.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::switchover_test {

// A sharded source, and a cluster of one node as its standby.
struct TwoSites {
  TwoSites() {
    at_standby.expect("REPLICAOF " + address_of(cluster.world()), "OK");
    await_follower(cluster.world());
    cluster.run_until("the link", [this] {
      return standby.machine(0).node()->modules().replicaof.status().is_up();
    });
  }

  World& start_standby() {
    standby.start();
    cluster.run_until("the standby", [this] { return is_healthy(standby); });
    return standby;
  }

  static std::string address_of(World& site) {
    return site.network().address(site.machine(0).host()) + " " +
           std::to_string(Machine::kClientPort);
  }

  void await_follower(World& source) {
    cluster.run_until("a follower", [&source] {
      const auto followers = source.machine(0).node()->modules().followers->list();
      return !followers.empty() && followers.front().is_online();
    });
  }

  ScriptedCluster cluster;
  World standby{{.seed = 2,
                 .is_cluster = true,
                 .shares_data = true,
                 .settings = {{"protected-mode", "no"}},
                 .partitions = 1},
                cluster.world()};
  Connection at_standby{cluster, start_standby(), Role{0}};
  Connection& admin = cluster.connect();
  Connection& client = cluster.connect(kPrimaryY);
};

TEST_CASE("switchover: it waits for a forwarded write", "[sim][stories]") {
  TwoSites sites;
  const Hold& request = sites.cluster.hold<data::Request>(kPrimaryY, {kPrimaryX});
  sites.client.send("INCR x");
  sites.admin.expect("FAILOVER", "OK");
  sites.cluster.run(300);
  sites.cluster.release(request);
  CHECK(sites.client.replies() == "1");
  sites.await_follower(sites.standby);
  CHECK(sites.at_standby.ask("INCR x") == "2");
}

TEST_CASE("switchover: it waits for a change of functions", "[sim][stories]") {
  tell("roles: the pause ignores changes of functions", [] {
    TwoSites sites;
    for (uint8_t i = 0; i < kRoles; ++i) sites.cluster.set_disk_latency(Role{i}, 20'000);
    // Each piece of a long library is a change of the map.
    sites.client.send(
        R"(FUNCTION LOAD "#!lua name=lib\nredis.register_function('f', function() return 7 end))" +
        std::string(60'000, ' ') + '"');
    sites.admin.expect("FAILOVER", "OK");
    if (sites.client.replies() != "lib") return false;
    sites.await_follower(sites.standby);
    return sites.at_standby.ask("FCALL f 0") == "7";
  });
}

TEST_CASE("switchover: a primary refuses a write that FORCE has overtaken", "[sim][stories]") {
  tell("roles: a primary runs a late write", [] {
    TwoSites sites;
    const Hold& request = sites.cluster.hold<data::Request>(kPrimaryY, {kPrimaryX});
    sites.client.send("INCR x");
    sites.admin.expect("FAILOVER FORCE TIMEOUT 10 TO " + TwoSites::address_of(sites.standby), "OK");
    sites.await_follower(sites.standby);
    sites.cluster.release(request);
    return sites.client.replies() == "-READONLY";
  });
}

TEST_CASE("switchover: writes resume when the acting node dies", "[sim][stories]") {
  tell("roles: a crashed node's pause never ends", [] {
    TwoSites sites;
    sites.standby.machine(0).pause();
    sites.cluster.run(200);  // all nodes learn of the follower
    sites.cluster.connect(kPrimaryX).expect("FAILOVER", "OK");
    sites.client.send("INCR x");
    REQUIRE_FALSE(sites.client.has_reply());
    sites.cluster.kill({kPrimaryX});
    sites.cluster.run(2'000);
    return sites.client.has_reply() && sites.client.replies() == "1";
  });
}

TEST_CASE("switchover: ABORT after the demotion makes no second writer", "[sim][stories]") {
  tell("roles: ABORT undoes the demotion", [] {
    TwoSites sites;
    sites.standby.machine(0).pause();
    sites.admin.expect("FAILOVER FORCE TIMEOUT 10 TO " + TwoSites::address_of(sites.standby), "OK");
    sites.client.expect("INCR x", "-READONLY");
    sites.admin.expect("FAILOVER ABORT", "-ERR");
    sites.cluster.run(500);
    return sites.client.ask("INCR x") == "-READONLY";
  });
}

TEST_CASE("switchover: a target that is behind follows before it takes over", "[sim][stories]") {
  TwoSites sites;
  const store::JournalStatus status = sites.standby.machine(0).node()->storage().journal().status();
  const std::string value(1'000, 'v');
  Connection source(sites.cluster, sites.standby, Role{0});
  source.send("PSYNC " + status.header.id + " " + std::to_string(status.end + value.size()) +
              " FAILOVER");
  sites.client.expect("SET x " + value, "OK");
  sites.cluster.run_until("the promotion", [&source] { return source.has_reply(); });
  CHECK(sites.at_standby.ask("APPEND x .") == "1001");
}

// The standby is a standalone node. The constructor returns as soon as its link is up.
struct StandaloneSite {
  StandaloneSite() {
    site.start();
    await_start();
    Connection admin(cluster, site, Role{0});
    admin.expect("REPLICAOF " + TwoSites::address_of(cluster.world()), "OK");
    await_link(site);
  }

  void await_start() {
    cluster.run_until("the start", [this] { return site.machine(0).is_serving(); });
  }

  void await_link(World& follower) {
    cluster.run_until("the link", [&follower] {
      return follower.machine(0).node()->modules().replicaof.status().is_up();
    });
  }

  void restart() {
    site.machine(0).kill();
    site.machine(0).start();
    await_start();
  }

  std::string ask(const std::string& command) {
    return Connection(cluster, site, Role{0}).ask(command);
  }

  ScriptedCluster cluster;
  World site{{.seed = 2, .settings = {{"protected-mode", "no"}}}, cluster.world()};
};

TEST_CASE("switchover: a standby has stored its role when its link is up", "[sim][stories]") {
  StandaloneSite standby;
  standby.restart();
  CHECK(standby.ask("INCR x") == "-READONLY");
}

TEST_CASE("switchover: the target resumes from a restarted source", "[sim][stories]") {
  tell("roles: a restart changes the id during a handover", [] {
    StandaloneSite source;
    ScriptedCluster& target = source.cluster;
    Connection& admin = target.connect();
    target.run(200);  // all nodes learn of the follower
    admin.expect("FAILOVER", "OK");
    source.await_link(target.world());
    REQUIRE(source.ask("INCR x") == "1");
    // A frozen target can't fail the probe. Later the ACL delays the takeover.
    admin.expect("ACL SETUSER default -failover", "OK");
    target.world().machine(0).pause();
    REQUIRE(source.ask("FAILOVER FORCE TIMEOUT 10 TO " + TwoSites::address_of(target.world())) ==
            "OK");
    REQUIRE(source.ask("INCR x") == "-READONLY");
    source.restart();
    target.world().machine(0).resume();
    target.run();
    source.await_link(target.world());
    admin.expect("ACL SETUSER default +failover", "OK");
    target.run(2'000);
    return admin.ask("INCR x") == "2";
  });
}

}  // namespace quoris::sim::stories::switchover_test

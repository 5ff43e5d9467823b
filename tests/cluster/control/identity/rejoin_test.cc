// Quarantine and rejoin. The tests stand in for the process and for the data path.
#include <catch2/catch.hpp>

#include "base/conditions/table.h"
#include "cluster/control/identity/set_aside.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "tests/cluster/control/control_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing {

namespace {

struct DamagedCluster {
  ControlWorld world{3};
  TestNode& node = world.node(0);  // the founder, which has no seeds
  sim::SimRng rng{1, 1};
  std::string lost_file;
  bool is_in_sync = true;  // at the node that is not the leader

  DamagedCluster() {
    node.config.partitions = 8;
    world.start_all();
    world.until(
        [this] {
          return world.is_settled() && world.voters() == 3 && map().replication_in_force == 3;
        },
        10'000, "settled");
    propose(topology::SetSetting{.name = std::string(topology::kDataSetting),
                                 .value = std::string(topology::kSharedData)});
    node.kill();
    lost_file = node.disk().content("data/quoris.raft").value();
    REQUIRE(node.disk().remove("data/quoris.raft"));
    const Status started = node.start();
    REQUIRE_FALSE(started);
    REQUIRE(is_curable_by_rejoin(node.disk(), kDirectory, started.error()));
    world.until([this] { return old().state == topology::MemberState::down; }, 10'000, "down");
  }

  const topology::ClusterMap& map() { return world.control(1).map(); }

  const topology::Member& old() { return *map().find(NodeNumber{1}); }

  void propose(const topology::MapChange& change) {
    world.control(1).propose(change, [](const ProposalResult& /*result*/) {});
    world.advance_ms(500);
  }

  void restart(StartMode::Kind kind) {
    node.kill();
    node.config.mode = {.kind = kind};
    REQUIRE(open_data_directory(node.disk(), rng, kDirectory, node.config.mode.is_quarantine()));
    node.lose_identity();
    REQUIRE(node.start());
  }

  bool leaves_quarantine() {
    restart(StartMode::Kind::damaged);
    for (int step = 0; step < 60 && node.is_up(); ++step) {
      for (const size_t i : {1, 2}) {
        if (world.node(i).is_up()) {
          world.node(i).member().set_behind(map().version, 1, is_in_sync || i == world.leader());
        }
      }
      world.advance_ms(100);
    }
    return !node.is_up();
  }

  void check_waits(const std::string& obstacle) {
    const auto before = node.disk().content("data/quoris.cluster");
    REQUIRE_FALSE(leaves_quarantine());
    CHECK_THAT(node.control().conditions().all().at(Condition::files_damaged),
               Catch::Contains(obstacle));
    CHECK(node.disk().content("data/quoris.cluster") == before);
    CHECK(node.control().raft() == nullptr);
  }

  void rejoin() {
    REQUIRE(leaves_quarantine());
    restart(StartMode::Kind::normal);
    world.until([this] { return node.control().is_member() && map().members.size() == 4; }, 5'000,
                "it joins");
  }
};

}  // namespace

TEST_CASE("rejoin: the node gets a new number and its predecessor is not given up", "[control]") {
  fails_with("identity: a rejoin gives up its predecessor");
  DamagedCluster cluster;
  cluster.rejoin();
  CHECK(cluster.map().find_name("n1")->number == NodeNumber{4});
  CHECK(topology::is_removed(cluster.map(), cluster.old()));
  CHECK_FALSE(topology::is_given_up(cluster.map(), cluster.old()));
}

TEST_CASE("rejoin: it cures a founder's log that was cut before the first join", "[control]") {
  DamagedCluster cluster;
  sim::SimDisk& disk = cluster.node.disk();
  REQUIRE(
      raft::write_hard_state(disk, kDirectory, {.term = Term{9}, .commit = cluster.map().version}));
  const std::string log = "data/raft-log.qlog";
  const auto is_alone = [&disk] {
    const auto map = readable_map(disk, kDirectory, NodeNumber{1}, raft::ShortLog::accepted);
    return map && map->members.size() == 1;
  };
  for (size_t size = disk.content(log).value().size(); size > 0 && !is_alone();)
    disk.cut_off(log, --size);
  REQUIRE(is_alone());
  const Status started = cluster.node.start();
  REQUIRE_FALSE(started);
  CHECK(is_curable_by_rejoin(disk, kDirectory, started.error()));
  cluster.rejoin();
}

TEST_CASE("rejoin: every primary must have its majorities in sync", "[control]") {
  fails_with("identity: a node rejoins without a majority in sync");
  DamagedCluster cluster;
  cluster.is_in_sync = false;
  cluster.check_waits("in sync");
  cluster.is_in_sync = true;
  cluster.rejoin();
}

TEST_CASE("rejoin: the node waits without a majority or after REMOVE", "[control]") {
  DamagedCluster cluster;
  SECTION("no majority") {
    cluster.world.node(2).kill();
    cluster.world.advance_ms(1'000);
    cluster.check_waits("no majority");
  }
  SECTION("REMOVE") {
    cluster.propose(topology::SetDeparting{.member = {.number = NodeNumber{1},
                                                      .boot = cluster.old().boot,
                                                      .version = cluster.map().version},
                                           .departs = true});
    cluster.check_waits("an operator");
  }
  SECTION("no room for the old files") {
    cluster.node.disk().set_capacity(cluster.node.disk().bytes_used() + 100);
    cluster.check_waits("free bytes");
  }
}

TEST_CASE("rejoin: a damaged copy elsewhere does not take the member's place", "[control]") {
  fails_with("identity: a node rejoins from another address");
  DamagedCluster cluster;
  cluster.node.move_to("10.0.1.1");
  cluster.node.config.seeds = {{.host = cluster.world.node(1).address(), .port = kClusterPort}};
  cluster.check_waits("at its previous address");
}

TEST_CASE("rejoin: a node at a new address waits for forget-after", "[control]") {
  fails_with("identity: a moved node never rejoins");
  DamagedCluster cluster;
  cluster.propose(
      topology::SetSetting{.name = std::string(topology::kForgetAfterSetting), .value = "10"});
  cluster.node.move_to("10.0.1.1");
  cluster.node.config.seeds = {{.host = cluster.world.node(1).address(), .port = kClusterPort}};
  cluster.check_waits("at its previous address");
  CHECK(cluster.leaves_quarantine());
}

TEST_CASE("rejoin: the old files may take most of the disk, and can be deleted", "[control]") {
  DamagedCluster cluster;
  sim::SimDisk& disk = cluster.node.disk();
  disk.put("data/log-1.qlog", std::string(1'000'000, 'x'));
  disk.set_capacity(disk.bytes_used() + 500'000);
  cluster.rejoin();
  REQUIRE(delete_set_aside(disk, kDirectory));
  cluster.world.advance_ms(500);
  CHECK_FALSE(disk.content("data/set-aside/log-1.qlog"));
}

TEST_CASE("rejoin: a copy gains nothing from having announced its address", "[control]") {
  DamagedCluster cluster;
  cluster.node.disk().put("data/quoris.raft", cluster.lost_file);
  topology::Addresses addresses = cluster.old().addresses;
  addresses.host = cluster.node.config.bind_host = "10.0.1.1";
  cluster.node.move_to(addresses.host);
  cluster.propose(topology::UpdateAddresses{.member = {.number = NodeNumber{1},
                                                       .boot = cluster.old().boot,
                                                       .version = cluster.map().version},
                                            .addresses = addresses});
  REQUIRE(cluster.old().addresses == addresses);
  cluster.check_waits("at its previous address");
}

TEST_CASE("rejoin: a second one waits for an hour", "[control]") {
  fails_with("identity: a bad disk rejoins again and again");
  DamagedCluster cluster;
  REQUIRE(cluster.leaves_quarantine());
  sim::SimDisk& disk = cluster.node.disk();
  NodeFile member = read_node_file(disk, "data/set-aside").value().value();
  member.rejoined_at_s = read_node_file(disk, kDirectory).value().value().rejoined_at_s;
  REQUIRE(write_node_file(disk, kDirectory, member));
  cluster.check_waits("within the last hour");
  member.rejoined_at_s -= 3'600;
  REQUIRE(write_node_file(disk, kDirectory, member));
  cluster.rejoin();
}

TEST_CASE("rejoin: a power cut at any step keeps the old files together", "[control]") {
  bool was_whole = false;
  for (size_t steps = 0; !was_whole; ++steps) {
    INFO(steps);
    REQUIRE(steps < 200);
    ControlWorld world(1);
    sim::SimDisk& disk = world.node(0).disk();
    sim::SimRng rng(steps, 7);
    const std::string identity =
        open_data_directory(disk, rng, kDirectory, false).value()->identity().node_id;
    NodeFile file;
    file.number = NodeNumber{2};
    REQUIRE(write_node_file(disk, kDirectory, file));
    disk.put("data/log-1.qlog", "writes");
    disk.put("data/quoris.conf", "the user's");
    disk.stop_after(steps);
    was_whole = begin_set_aside(disk, kDirectory, file, 1) &&
                open_data_directory(disk, rng, kDirectory, false) && !disk.stopped();
    disk.crash(rng);
    const auto opened = open_data_directory(disk, rng, kDirectory, false);
    REQUIRE(opened);
    const bool is_member = read_node_file(disk, kDirectory).value().value().is_member();
    CHECK_FALSE((was_whole && is_member));
    CHECK(((*opened)->identity().node_id == identity) == is_member);
    CHECK(disk.content("data/log-1.qlog").has_value() == is_member);
    CHECK(disk.content("data/set-aside/log-1.qlog").has_value() != is_member);
    CHECK(disk.content("data/quoris.conf"));
  }
}

}  // namespace quoris::control::testing

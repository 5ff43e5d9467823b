// What clients see of the split: docs/internals/rebalancing.md, "The split".
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "cluster/topology/degraded.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/planner.h"
#include "cluster/topology/split_changes.h"
#include "sim/cluster_looks.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::split_test {
namespace {

struct Fixture {
  Fixture() { client.expect("MSET b 1 x 1 y 1", "OK"); }

  void split() {
    cluster.begin_split();
    cluster.await_split();
  }

  // Stops an attempt in its sealed epoch, until resume().
  void seal() {
    first = &cluster.hold<data::PositionReport>(kReplica1, {kSequencer});
    second = &cluster.hold<data::PositionReport>(kReplica2, {kSequencer});
    cluster.begin_split();
    cluster.await(*first);
    cluster.await(*second);
  }

  void resume() {
    cluster.release(*first);
    cluster.release(*second);
  }

  ScriptedCluster cluster{{.is_unsplit = true}};
  Connection& client = cluster.connect();
  const Hold* first = nullptr;
  const Hold* second = nullptr;
};

TEST_CASE("split: the seal waits for open requests", "[sim][stories]") {
  tell("split: a hold ignores open requests", [] {
    Fixture f;
    const Hold& answer = f.cluster.hold<data::Answer>(kSequencer, {kCoordinator});
    f.client.send("INCR x");
    f.cluster.begin_split();
    f.cluster.run(300);
    f.cluster.release(answer);
    f.cluster.await_split();
    return f.client.replies() == "2";
  });
}

TEST_CASE("split: held commands run after the fork, or after an abort", "[sim][stories]") {
  const bool is_aborted = GENERATE(false, true);
  Fixture f;
  Connection& other = f.cluster.connect(kSequencer);
  f.seal();
  f.client.send_pipeline({"INCR x", "RENAME y z", "CONSISTENCY ALL INCR b", "DBSIZE"});
  other.expect("CLIENT UNPAUSE", "OK");
  other.send("WAIT 2 0");
  if (is_aborted) f.cluster.run(1'300);
  CHECK_FALSE(f.client.has_reply());
  f.resume();
  CHECK(f.client.replies() == "2, OK, 2, 3");
  CHECK(other.replies() == "2");
  CHECK(f.cluster.is_split() != is_aborted);
}

TEST_CASE("split: the held commands of a client that hangs up still run", "[sim][stories]") {
  Fixture f;
  Connection& other = f.cluster.connect();
  f.seal();
  other.send_pipeline({"INCR x", "INCR y"});
  other.hang_up();
  f.resume();
  f.cluster.await_split();
  CHECK(f.client.ask("MGET x y") == "2 2");
}

TEST_CASE("split: a held client's long pipeline waits in its socket", "[sim][stories]") {
  tell("split: a held client's input is read without limit", [] {
    Fixture f;
    Connection& observer = f.cluster.connect();
    f.seal();
    const int before = observer.info_field("total_net_input_bytes");
    f.client.send_pipeline(std::vector<std::string>(300, "SET x " + std::string(10'000, 'v')));
    const int bytes = observer.info_field("total_net_input_bytes") - before;
    f.resume();
    const std::string replies = f.client.replies();
    return bytes < 1'000'000 && replies.find('-') == std::string::npos && replies.ends_with("OK");
  });
}

TEST_CASE("split: a write after a lapsed hold fails without effect", "[sim][stories]") {
  Fixture f;
  f.seal();
  f.cluster.with_fault_point("server: a hold lapses early", [&] { f.client.send("INCR x"); });
  f.resume();
  CHECK(f.client.replies() == "-UNCERTAIN");
  CHECK(f.client.ask("GET x") == "1");
  CHECK(f.client.ask("DBSIZE") == "3");
}

TEST_CASE("split: a blocked move reaches its destination's new partition", "[sim][stories]") {
  tell("fork: blocked commands keep their partition", [] {
    Fixture f;
    Connection& worker = f.cluster.connect(kReplica1);
    worker.send("BLMOVE a z LEFT LEFT 0");
    f.split();
    f.client.expect("RPUSH a job", "1");
    f.cluster.run();
    return worker.has_reply() && worker.replies() == "job" && f.client.ask("LPOP z") == "job";
  });
}

TEST_CASE("split: an open MULTI and its watched keys stay valid", "[sim][stories]") {
  Fixture f;
  Connection& winner = f.cluster.connect(kSequencer);
  for (Connection* const each : {&winner, &f.client}) {
    each->send_pipeline({"WATCH x y absent", "MULTI", "INCR x", "INCR y"});
    CHECK(each->replies() == "OK, OK, QUEUED, QUEUED");
  }
  f.split();
  CHECK(winner.ask("EXEC") == "2 2");
  CHECK(f.client.ask("EXEC") == "nil");
}

TEST_CASE("split: a replica tracks the commits of the new partitions", "[sim][stories]") {
  Fixture f;
  Connection& reader = f.cluster.connect(kReplica1);
  f.split();
  reader.expect("MGET b x y", "1 1 1");  // makes the node record changes
  for (int i = 0; i < 32; ++i) {
    const std::string key = "key" + std::to_string(i);
    f.client.expect("INCR " + key, "1");
    CHECK(reader.ask("MGET x " + key) == "1 1");
  }
}

TEST_CASE("split: the watch of an absent key ends only if the key is created", "[sim][stories]") {
  const bool is_created = GENERATE(false, true);
  Fixture f;
  f.client.expect("WATCH absent", "OK");
  f.split();
  Connection& other = f.cluster.connect();
  if (is_created) other.expect("SET absent 1", "OK");
  other.expect("DEL absent", is_created ? "1" : "0");
  f.client.send_pipeline({"MULTI", "INCR absent", "EXEC"});
  CHECK(f.client.replies() == (is_created ? "OK, QUEUED, nil" : "OK, QUEUED, 1"));
}

TEST_CASE("split: a replica that was down forks when it returns", "[sim][stories]") {
  Fixture f;
  f.seal();
  f.cluster.kill({kReplica2});
  f.cluster.release(*f.first);
  f.cluster.run_until("the split", [&] { return f.cluster.is_split(); });
  f.client.expect("INCR x", "2");
  f.client.expect("DEL y", "1");
  f.cluster.release(*f.second);
  f.cluster.start(kReplica2);
  f.cluster.await_split();
  f.cluster.set_primary("x", kReplica2);
  f.cluster.set_primary("y", kReplica2);
  CHECK(f.client.ask("CONSISTENCY ALL MGET b x y") == "1 2 nil");
}

TEST_CASE("split: the sealed data survives a power cut of all replicas", "[sim][stories]") {
  Fixture f;
  f.cluster.begin_split();
  f.cluster.run_until("the split", [&] { return f.cluster.is_split(); });
  f.cluster.run(GENERATE(0U, 1U, 100U));
  for (const Role node : {kSequencer, kReplica1, kReplica2}) f.cluster.cut_power(node);
  for (const Role node : {kSequencer, kReplica1, kReplica2}) f.cluster.start(node);
  f.cluster.await_split();
  CHECK(f.client.ask("MGET b x y") == "1 1 1");
}

// Two nodes to which the moves after the split would give a majority of one partition.
struct NodePair : Fixture {
  NodePair() {
    client.expect("CLUSTER REBALANCE RESUME", "OK");
    cluster.run(5'000);
    topology::ClusterMap divided = map();
    topology::divide_partition(divided);
    for (const topology::PlaceStep& move : topology::make_plan(divided).moves) {
      // The pair excludes the Raft leader, and leaves the present replicas a healthy majority.
      pair = move.replicas;
      std::erase(pair, cluster.world().machine(kCoordinator).member()->number());
      const auto is_replica = [&](NodeNumber node) {
        return topology::contains(map().partitions.front().replicas, node);
      };
      std::ranges::stable_sort(pair, {}, is_replica);
      pair.resize(2);
      if (!is_replica(pair.front())) return;
    }
    FAIL("the plan moves no replica to a spare");
  }

  [[nodiscard]] const topology::ClusterMap& map() { return *newest_map(cluster.world()); }

  void delay_by(uint64_t us, const std::vector<NodeNumber>& nodes) {
    World& world = cluster.world();
    LinkQuality quality = world.options().link;
    quality.latency_us += us;
    for (const NodeNumber node : nodes) {
      const HostId host = machine_of(world, node)->host();
      for (size_t other = 0; other < kRoles; ++other) {
        world.network().set_quality(host, world.machine(other).host(), quality);
      }
    }
  }

  // Kills both nodes, and restarts them once they are marked as down.
  void flap() {
    const auto await = [this](topology::MemberState state) {
      cluster.run_until("a new state", [&] {
        return std::ranges::all_of(pair,
                                   [&](auto node) { return map().find(node)->state == state; });
      });
    };
    Roles roles;
    for (const NodeNumber node : pair) {
      roles.push_back(static_cast<Role>(machine_of(cluster.world(), node)->index()));
    }
    cluster.kill(roles);
    await(topology::MemberState::down);
    cluster.run(500);  // the health judge sees only states that last for a probe round
    for (const Role role : roles) cluster.start(role);
    await(topology::MemberState::up);
  }

  // Returns the most replicas that the pair has, or is about to get, of any one partition.
  [[nodiscard]] size_t most_replicas() {
    size_t most = 0;
    for (const topology::Partition& partition : map().partitions) {
      size_t count = 0;
      for (const NodeNumber node : pair) {
        count += topology::contains(partition.settled(), node) ? 1 : 0;
      }
      most = std::max(most, count);
    }
    return most;
  }

  [[nodiscard]] bool has_rebalanced() { return plan_left(cluster.world()).empty(); }

  std::vector<NodeNumber> pair;  // the first is a spare
};

TEST_CASE("split: sick nodes that are not degraded yet get no majority", "[sim][stories]") {
  const bool is_flapping = GENERATE(false, true);
  tell("split: its moves don't wait for the nodes' health", [is_flapping] {
    NodePair f;
    if (is_flapping) {
      f.flap();
    } else {
      f.delay_by(100'000, f.pair);
    }
    f.split();
    // Six restarts mark a node as flapping.
    for (int i = 0; is_flapping && i < 6; ++i) {
      f.cluster.run(2'000);
      f.flap();
    }
    f.cluster.run_until("rebalancing", [&] { return f.has_rebalanced(); });
    return f.most_replicas() <= 1;
  });
}

// The other node of the pair stands for one whose packet loss is too mild for a mark.
TEST_CASE("split: no node is paired with a degraded one until that recovers", "[sim][stories]") {
  const size_t sick = GENERATE(0U, 1U);
  const char* const bug = GENERATE(as<const char*>(), "split: its moves overtake a verdict",
                                   "topology: balancing pairs nodes with a degraded one");
  tell(bug, [sick] {
    NodePair f;
    const auto is_degraded = [&] { return topology::is_degraded(f.map(), f.pair[sick]); };
    const auto first = f.map().partitions.front().replicas;
    f.delay_by(100'000, {f.pair[sick]});
    f.split();
    f.cluster.run_until("the mark", is_degraded);
    f.cluster.run_until("rebalancing", [&] { return f.has_rebalanced(); });
    if (f.most_replicas() > 1) return false;
    CHECK(std::ranges::any_of(f.map().partitions,
                              [&first](const auto& one) { return one.replicas != first; }));
    f.delay_by(0, {f.pair[sick]});
    f.cluster.run(10'000);
    f.cluster.run_until("recovery", [&] { return !is_degraded() && f.has_rebalanced(); });
    return holds_replicas(f.map(), f.pair.front());
  });
}

TEST_CASE("split: healthy nodes get their replicas after a few seconds", "[sim][stories]") {
  NodePair f;
  f.split();
  f.cluster.run(6'000);
  CHECK(f.has_rebalanced());
  CHECK(f.most_replicas() == 2);
}

}  // namespace
}  // namespace quoris::sim::stories::split_test

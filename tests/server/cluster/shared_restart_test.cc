// A node of a cluster that keeps its data together, and what its next life makes of the disk.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <span>
#include <vector>

#include "cluster/data/replica/replica_state_scanner.h"
#include "cluster/data/replicator.h"
#include "routing/shared_data.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/members.h"
#include "view/keyspace_figures.h"

namespace quoris::server::shared_restart_test {
namespace {

constexpr uint16_t kPartitions = 8;
constexpr int kKeys = 100;

// A cluster of one.
class Cluster : public Members {
 public:
  Cluster() : Members(1, kPartitions) {}

  // It is served when the member has its lease: not before run().
  void begin_life() {
    lines_before = machine.log_lines().size();
    REQUIRE(Members::begin_life(0));
  }

  void start() {
    begin_life();
    run();
  }

  void kill() { Members::kill(0); }

  void crash() { Members::crash(0); }

  void write(int round) {
    for (int i = 0; i < kKeys; ++i) {
      const std::string key = fmt::format("key:{}", i);
      REQUIRE(machine.ask({"SET", key, fmt::format("{}", round)}) == "+OK\r\n");
      machine.ask({"RPUSH", "list:" + key, fmt::format("{}", round)});
    }
  }

  // All that write() did in as many rounds.
  [[nodiscard]] bool has(int rounds) {
    for (int i = 0; i < kKeys; ++i) {
      const std::string key = fmt::format("key:{}", i);
      if (machine.ask({"GET", key}) != fmt::format("$1\r\n{}\r\n", rounds)) return false;
      if (machine.ask({"LLEN", "list:" + key}) != fmt::format(":{}\r\n", rounds)) return false;
    }
    return true;
  }

  // This life took a copy that may lack what was answered.
  [[nodiscard]] bool reported_loss() const {
    const auto& lines = machine.log_lines();
    return std::any_of(lines.begin() + static_cast<std::ptrdiff_t>(lines_before), lines.end(),
                       [](const std::string& line) {
                         return line.find("acknowledged writes may be lost") != std::string::npos;
                       });
  }

  DurableMachine& machine = Members::machine(0);
  size_t lines_before = 0;
};

std::string log_file(sim::SimDisk& disk) {
  const auto names = disk.list(DurableMachine::kDirectory);
  REQUIRE(names);
  const auto log = std::ranges::find_if(
      *names, [](const std::string& name) { return name.starts_with("log-"); });
  REQUIRE(log != names->end());
  return fmt::format("{}/{}", DurableMachine::kDirectory, *log);
}

// What a start would find.
struct LogReader final : store::BatchListener {
  void on_batch(std::span<const store::Mutation> batch) override { state_scanner.on_batch(batch); }

  void on_turn_end() override {}

  data::ReplicaStateScanner state_scanner{kPartitions};
};

}  // namespace

TEST_CASE("shared data: a killed node has all again, and is sure of it", "[server]") {
  Cluster cluster;
  cluster.start();
  cluster.write(1);
  const bool has_snapshot = GENERATE(false, true);
  if (has_snapshot) {
    REQUIRE(cluster.machine.ask({"SAVE"}) == "+OK\r\n");
    REQUIRE(cluster.machine.ask({"SAVE"}) == "+OK\r\n");  // the log before the first is gone
  }
  cluster.write(2);
  cluster.kill();
  for (int rounds = 3; rounds < 5; ++rounds) {
    cluster.start();
    CHECK_FALSE(cluster.reported_loss());
    CHECK(cluster.has(rounds - 1));
    cluster.write(rounds);
    cluster.kill();
  }
}

TEST_CASE("shared data: after a power cut only `always` is sure of the log's end", "[server]") {
  const bool is_always = GENERATE(true, false);
  Cluster cluster;
  cluster.machine.set("appendfsync", is_always ? "always" : "everysec");
  cluster.start();
  cluster.write(1);
  SECTION("the same policy to the end") {}
  SECTION("relaxed meanwhile") {
    cluster.machine.set("appendfsync", "no");
    cluster.run(10);
    cluster.crash();
    cluster.start();
    CHECK(cluster.reported_loss());
    return;
  }
  cluster.run(3'000);
  cluster.crash();
  cluster.start();
  CHECK(cluster.reported_loss() == !is_always);
  CHECK(cluster.has(1));
  // What was found out is known from then on.
  cluster.kill();
  cluster.start();
  CHECK_FALSE(cluster.reported_loss());
}

TEST_CASE("shared data: `always` counts when it is set while the node runs", "[server]") {
  fails_with("loss: a run counts with its weakest policy");
  for (const bool was_logged : {true, false}) {
    Cluster cluster;
    cluster.machine.set("appendfsync", "no");
    cluster.machine.set("appendonly", was_logged ? "yes" : "no");
    cluster.start();
    cluster.write(1);
    cluster.machine.set("appendonly", "yes");
    cluster.machine.set("appendfsync", "always");
    cluster.run(2'000);
    cluster.crash();
    cluster.start();
    CHECK_FALSE(cluster.reported_loss());
    CHECK(cluster.has(1));
  }
}

TEST_CASE("shared data: `always` counts only once earlier writes are fsynced", "[server]") {
  fails_with("loss: a stronger policy counts before earlier writes are fsynced");
  Cluster cluster;
  cluster.machine.set("appendfsync", "no");
  cluster.start();
  cluster.write(1);
  cluster.machine.disk().set_latency_us(5'000'000);
  cluster.machine.set("appendfsync", "always");
  cluster.run(1'500);
  cluster.crash();
  cluster.machine.disk().set_latency_us(0);
  cluster.start();
  CHECK(cluster.reported_loss());
}

TEST_CASE("shared data: under `always` a write that a power cut tears is no loss", "[server]") {
  fails_with("loss: a torn write counts under appendfsync always");
  Cluster cluster;
  cluster.machine.set("appendfsync", "always");
  cluster.start();
  cluster.write(1);
  cluster.crash();
  sim::SimDisk& disk = cluster.machine.disk();
  disk.put(log_file(disk), disk.content(log_file(disk)).value() + "half a frame");
  cluster.start();
  CHECK_FALSE(cluster.reported_loss());
}

TEST_CASE("shared data: under `always` a surviving end mark exposes a damaged tail", "[server]") {
  fails_with("loss: a reboot hides a damaged tail");
  const size_t lost_bytes = GENERATE(1U, 0U);
  Cluster cluster;
  cluster.machine.set("appendfsync", "always");
  cluster.start();
  cluster.write(1);
  sim::SimDisk& disk = cluster.machine.disk();
  const std::string path = fmt::format("{}/quoris.written", DurableMachine::kDirectory);
  const std::string mark = disk.content(path).value();
  cluster.crash();
  disk.put(path, mark, disk.file_id(path));
  disk.cut_off(log_file(disk), disk.content(log_file(disk)).value().size() - lost_bytes);
  cluster.start();
  CHECK(cluster.reported_loss() == (lost_bytes > 0));
}

TEST_CASE("shared data: under `always` a broken start neither adds nor hides a loss", "[server]") {
  fails_with("loss: a broken start counts under appendfsync always");
  for (const bool was_always : {true, false}) {
    Cluster cluster;
    cluster.machine.set("appendfsync", was_always ? "always" : "everysec");
    cluster.start();
    cluster.write(1);
    cluster.crash();
    cluster.machine.set("appendfsync", "always");
    cluster.machine.disk().set_latency_us(5'000'000);  // the start's fsync doesn't finish
    cluster.begin_life();
    cluster.crash();
    cluster.machine.disk().set_latency_us(0);
    cluster.start();
    CHECK(cluster.reported_loss() == !was_always);
  }
}

TEST_CASE("shared data: without a log a killed node is not sure", "[server]") {
  const bool has_snapshot = GENERATE(false, true);
  Cluster cluster;
  cluster.machine.set("appendonly", "no");
  cluster.start();
  cluster.write(1);
  if (has_snapshot) REQUIRE(cluster.machine.ask({"SAVE"}) == "+OK\r\n");
  cluster.kill();
  cluster.start();
  CHECK(cluster.reported_loss());
  CHECK(cluster.has(1) == has_snapshot);
}

TEST_CASE("shared data: what another node leads neither expires nor is evicted here", "[server]") {
  Cluster cluster;
  cluster.start();
  cluster.write(1);
  REQUIRE(cluster.machine.ask({"SET", "short", "x", "PX", "3000"}) == "+OK\r\n");
  Node* node = &cluster.machine.node();
  const uint64_t keys = 2 * kKeys + 1;
  CHECK(held_keys(node->modules()) == keys);
  CHECK(shown_databases(node->modules()).at(0).totals.keys == keys);
  CHECK(shown_databases(node->modules()).at(0).totals.expiring == 1);
  cluster.kill();

  // Nobody leads before the member has a lease.
  cluster.machine.set("maxmemory-policy", "allkeys-lru");
  cluster.begin_life();
  node = &cluster.machine.node();
  cluster.machine.set("maxmemory", "1000");
  cluster.world.node(0).clock().jump_wall_us(5'000'000);  // a lone member's time follows it
  cluster.machine.advance_ms(5'000);
  CHECK(held_keys(node->modules()) == keys);
  CHECK(shown_databases(node->modules()).empty());
  cluster.machine.set("maxmemory", "0");
  cluster.run();
  CHECK(held_keys(node->modules()) == keys - 1);
  cluster.machine.set("maxmemory", "1000");
  cluster.run(100);
  CHECK(held_keys(node->modules()) == 0);
}

TEST_CASE("shared data: no key is evicted for changes that other nodes may ask for", "[server]") {
  Cluster cluster;
  cluster.start();
  cluster.write(1);
  cluster.run(100);
  Node& node = cluster.machine.node();
  const uint64_t kept = node.shared_data()->replication().memory();
  REQUIRE(kept > 0);
  constexpr uint64_t kUsed = 10'000'000;
  cluster.machine.host().heap_bytes = kUsed;
  cluster.machine.set("maxmemory-policy", "allkeys-lru");
  cluster.machine.set("maxmemory", fmt::format("{}", kUsed - kept));
  cluster.run(100);
  CHECK(held_keys(node.modules()) == 2 * kKeys);
  cluster.machine.set("maxmemory", "1000");
  cluster.run(100);
  CHECK(held_keys(node.modules()) == 0);
  cluster.machine.set("repl-backlog-size", "1");
  // Of keys that were evicted the removals are remembered for a while.
  const data::Replicator& replicator = node.shared_data()->replication().replicator();
  CHECK(replicator.memory() == replicator.tombstones_memory());
}

TEST_CASE("shared data: a start counts in the log what the copies have counted", "[server]") {
  Cluster cluster;
  cluster.start();
  Node& node = cluster.machine.node();
  LogReader reader;
  node.storage().outbox().add_listener(reader);
  const auto log_replica_states = [&] {
    node.shared_data()->replication().log_replica_states();
    node.storage().outbox().end_turn();
  };
  log_replica_states();
  cluster.write(1);
  for (int i = 0; i < kKeys; ++i) {
    cluster.machine.ask({"SET", fmt::format("short:{}", i), "x", "PX", "500"});
    cluster.machine.ask({"DEL", fmt::format("absent:{}", i)});
  }
  cluster.run(1'000);
  REQUIRE(held_keys(node.modules()) == 2 * kKeys);
  SECTION("evicted") {
    cluster.machine.set("maxmemory-policy", "allkeys-lru");
    cluster.machine.set("maxmemory", "1000");
    cluster.run(100);
    REQUIRE(held_keys(node.modules()) == 0);
  }
  SECTION("flushed") { REQUIRE(cluster.machine.ask({"FLUSHALL"}) == "+OK\r\n"); }
  const std::vector<data::ReplicaState> counted = reader.state_scanner.replica_states();
  log_replica_states();
  CHECK(counted.front().position.count > 0);
  CHECK(reader.state_scanner.replica_states() == counted);
  node.storage().outbox().remove_listener(reader);
}

TEST_CASE("shared data: a node that can't load its data leads nothing", "[server]") {
  Cluster cluster;
  cluster.start();
  cluster.write(1);
  member::Member* member = &cluster.world.node(0).member();
  CHECK(member->has_lease());
  cluster.kill();
  // No power cut does this: the machine has run on.
  const std::string log = log_file(cluster.machine.disk());
  const std::string whole = *cluster.machine.disk().content(log);
  cluster.machine.disk().flip_byte(log, whole.size() / 2);
  REQUIRE(cluster.world.node(0).start());
  member = &cluster.world.node(0).member();
  cluster.machine.cluster = member;
  CHECK_FALSE(cluster.machine.start());
  cluster.run();
  CHECK_FALSE(member->has_lease());
  cluster.kill();
  cluster.machine.disk().put(log, whole);
  cluster.start();
  CHECK(cluster.world.node(0).member().has_lease());
  CHECK(cluster.has(1));
}

TEST_CASE("shared data: figures are of all partitions", "[server]") {
  Cluster cluster;
  cluster.start();
  cluster.write(1);
  const auto says = [&](std::initializer_list<std::string_view> words, std::string_view part) {
    return cluster.machine.ask(words).find(part) != std::string::npos;
  };
  CHECK(says({"INFO", "keyspace"}, "\ndb0:keys=200,expires=0,avg_ttl=0\r\n"));
  CHECK_FALSE(says({"INFO", "keyspace"}, "\ndb1:"));
  CHECK(says({"INFO", "replication"}, "\npartitions_led:"));
  CHECK_FALSE(says({"INFO", "replication"}, "\npartitions_led:0\r"));
  CHECK(says({"INFO", "replication"}, "\nresyncs_sending:0\r\n"));
  const std::string slot = fmt::format("{}", raw(key_slot::slot_of("key:7")));
  CHECK(cluster.machine.ask({"CLUSTER", "COUNTKEYSINSLOT", slot}) == ":1\r\n");
  CHECK(says({"CLUSTER", "GETKEYSINSLOT", slot, "5"}, "key:7"));
}

}  // namespace quoris::server::shared_restart_test

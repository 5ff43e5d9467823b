// Three nodes lose power, and some of them come back with a damaged log.
#include <catch2/catch.hpp>

#include "base/units.h"
#include "cluster/topology/losses.h"
#include "monitoring/verdict/verdict.h"
#include "persistence/log_files.h"
#include "persistence/paths.h"
#include "sim/cluster_looks.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::damaged_files_test {
namespace {

constexpr std::string_view kValue = "acknowledged";

// Returns the path of the segment that holds kValue, and the value's offset in it.
std::pair<std::string, size_t> find_value(SimDisk& disk) {
  const persistence::LogFiles log = persistence::find_log_files(disk, Machine::kDirectory).value();
  for (const persistence::LogFile& file : log.chain) {
    const std::string path = persistence::join(Machine::kDirectory, file.name);
    const size_t offset = disk.content(path).value().find(kValue);
    if (offset != std::string::npos) return {path, offset};
  }
  FAIL("the log lacks the value");
  return {};
}

void damage_log(Machine& machine, bool is_unreadable = false) {
  const auto [path, offset] = find_value(machine.disk());
  if (is_unreadable) {
    machine.disk().make_unreadable(path, offset);
  } else {
    machine.disk().flip_byte(path, offset);
  }
  machine.expect_rejoin();
}

class Trio {
 public:
  explicit Trio(const std::string& appendfsync)
      : world_({.nodes = 3,
                .is_cluster = true,
                .shares_data = true,
                .settings = {{"protected-mode", "no"}, {"save", ""}, {"appendfsync", appendfsync}},
                .partitions = 1}) {
    world_.start();
    REQUIRE(within(20, [this] { return is_green(); }));
    REQUIRE(ask("CONSISTENCY ALL SET x " + std::string(kValue)) == "+OK\r\n");
    run_ms(2'000);
    // This write shows that the first one was fsynced.
    REQUIRE(ask("CONSISTENCY ALL SET y 1") == "+OK\r\n");
    run_ms(2'000);
  }

  Machine& machine(size_t index) { return world_.machine(index); }

  void run_ms(uint64_t ms) { world_.queue().run_until(world_.now_us() + ms * kUsPerMs); }

  bool within(uint64_t seconds, const std::function<bool()>& is_done) {
    const uint64_t until_us = world_.now_us() + seconds * kUsPerSecond;
    while (!is_done() && world_.now_us() < until_us) run_ms(200);
    return is_done();
  }

  void cut_power() {
    for (size_t i = 0; i < 3; ++i) machine(i).cut_power();
    run_ms(1);
    for (size_t i = 0; i < 3; ++i) machine(i).power_on();
  }

  std::string ask(const std::string& command, size_t index = 0) {
    asker_.ask(index, command);
    run_ms(100);
    return asker_.received;
  }

  bool serves() { return ask("GET x").find(kValue) != std::string::npos; }

  bool shows(Condition condition) { return verdict().has(condition); }

  bool is_green() {
    const topology::ClusterMap* const map = newest_map(world_);
    return map != nullptr && map->members.size() == 3 && map->partitions[0].replicas.size() == 3 &&
           machine(0).member() != nullptr && copies_in_disorder(world_).empty() &&
           verdict().is_green();
  }

  bool has_set_data_aside(size_t index) {
    return machine(index)
        .disk()
        .list(persistence::join(Machine::kDirectory, "damaged-1"))
        .has_value();
  }

 private:
  server::Verdict verdict() { return server::verdict_of(machine(0).node()->modules()); }

  World world_;
  Asker asker_{world_};
};

TEST_CASE("damage: an unreadable block leads to a refill", "[sim][stories]") {
  tell("files: an unreadable block is no damage", [] {
    Trio trio("always");
    trio.cut_power();
    damage_log(trio.machine(2), true);
    return trio.within(10, [&] { return trio.serves(); }) &&
           trio.within(20, [&] { return trio.is_green(); });
  });
}

TEST_CASE("damage: running members rewrite all their rotten files", "[sim][stories]") {
  const char* const name =
      GENERATE("quoris.cluster", "quoris.raft", "raft-log.qlog", "raft-snapshot.qsnp");
  Trio trio("always");
  for (size_t i = 0; i < 3; ++i) {
    SimDisk& disk = trio.machine(i).disk();
    const auto [log, offset] = find_value(disk);
    disk.rot(log, offset);
    const std::string path = persistence::join(Machine::kDirectory, name);
    if (const auto content = disk.durable_content(path)) disk.rot(path, content->size() - 1);
    trio.ask("REPAIR NOW", i);
  }
  trio.run_ms(3'000);
  trio.cut_power();
  CHECK(trio.within(10, [&] { return trio.is_green(); }));
  CHECK(trio.serves());
}

TEST_CASE("damage: a node in quarantine does not hold up the others after a power cut",
          "[sim][stories]") {
  tell("loss: a takeover waits for a node in quarantine", [] {
    Trio trio("everysec");
    trio.cut_power();
    damage_log(trio.machine(2));
    if (!trio.within(10, [&] { return trio.serves(); })) return false;
    return trio.shows(Condition::possible_loss) && trio.ask("CLUSTER ACKNOWLEDGE")[0] != '-' &&
           trio.within(20, [&] {
             return trio.machine(2).is_serving() && trio.machine(2).member() != nullptr &&
                    raw(trio.machine(2).member()->number()) == 4;
           });
  });
}

TEST_CASE("damage: nodes with damaged logs vote for the intact one", "[sim][stories]") {
  tell("identity: damaged data takes away a vote", [] {
    Trio trio("always");
    trio.cut_power();
    for (const size_t i : {1, 2}) damage_log(trio.machine(i));
    trio.run_ms(12'000);
    REQUIRE_FALSE((trio.has_set_data_aside(1) || trio.has_set_data_aside(2)));
    if (!trio.within(15, [&] { return trio.serves(); })) return false;
    return trio.shows(Condition::possible_loss) && trio.ask("CLUSTER ACKNOWLEDGE")[0] != '-' &&
           trio.within(20, [&] { return trio.is_green(); });
  });
}

TEST_CASE("damage: a member that was down does not replace the damaged ones", "[sim][stories]") {
  tell("identity: a stale replica replaces damaged data", [] {
    Trio trio("always");
    trio.machine(0).kill();
    trio.run_ms(6'000);
    trio.cut_power();
    for (const size_t i : {1, 2}) damage_log(trio.machine(i));
    trio.run_ms(22'000);
    return !trio.has_set_data_aside(1) && !trio.has_set_data_aside(2);
  });
}

TEST_CASE("damage: a majority of replicas in quarantine needs an operator", "[sim][stories]") {
  tell("loss: a takeover skips a majority in quarantine", [] {
    ScriptedCluster cluster({.replicas = {{"x", {kPrimaryX, kPrimaryY, kReplica1}}},
                             .settings = {{"appendfsync", "always"}},
                             .has_large_items = true});
    Connection& client = cluster.connect();
    client.expect("CONSISTENCY ALL SET x " + std::string(kValue), "OK");
    client.expect("CONSISTENCY ALL SET a 1", "OK");
    cluster.kill({kPrimaryX, kPrimaryY});
    for (const Role node : {kPrimaryX, kPrimaryY}) {
      damage_log(cluster.world().machine(node));
      cluster.start(node);
    }
    cluster.run(5'000);
    return !topology::has_unacknowledged_loss(*newest_map(cluster.world()));
  });
}

}  // namespace
}  // namespace quoris::sim::stories::damaged_files_test

// Files that are deleted under a running node.
#include "server/storage/file_watch.h"

#include <catch2/catch.hpp>

#include "base/conditions/table.h"
#include "persistence/paths.h"
#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"

namespace quoris::server::file_watch_test {
namespace {

constexpr uint64_t kNoticedMs = 2'500;

// A node with two snapshots and a list of three items.
class Machine : public DurableMachine {
 public:
  Machine() {
    set("save", "");
    disk().set_latency_us(5'000);
    REQUIRE(start());
    for (int i = 0; i < 2; ++i) {
      push();
      REQUIRE(ask({"SAVE"}) == "+OK\r\n");
    }
    push();
  }

  void push() {
    REQUIRE(ask({"RPUSH", "list", "item"}) == ":" + std::to_string(++items_) + "\r\n");
  }

  std::vector<std::string> paths(std::string_view prefix) {
    std::vector<std::string> found;
    const std::vector<std::string> names = disk().list(kDirectory).value();
    for (const std::string& name : names) {
      if (name.starts_with(prefix)) found.push_back(persistence::join(kDirectory, name));
    }
    return found;
  }

  void remove(std::string_view prefix) {
    REQUIRE_FALSE(paths(prefix).empty());
    for (const std::string& path : paths(prefix)) REQUIRE(disk().remove(path));
    REQUIRE(disk().sync_directory(kDirectory));
  }

  bool has_all() { return ask({"LLEN", "list"}) == ":" + std::to_string(items_) + "\r\n"; }

  bool reports_loss() { return node().runtime().conditions().has(Condition::files_missing); }

  void check_survives_power_cut() {
    const std::string id = node().storage().durability().directory()->identity().node_id;
    crash();
    REQUIRE(start());
    CHECK(has_all());
    CHECK(node().storage().durability().recovered()->dropped.empty());
    CHECK(node().storage().durability().directory()->identity().node_id == id);
  }

 private:
  int items_ = 0;
};

TEST_CASE("file watch: deleted files are rewritten while writes go on", "[durability]") {
  fails_with("files: deleted files go unnoticed");
  Machine machine;
  machine.set("appendfsync", GENERATE("always", "everysec"));
  machine.remove(GENERATE(as<std::string>{}, "log-", "snapshot-", "quoris.", ""));
  for (uint64_t ms = 0; ms < kNoticedMs; ms += 10) {
    machine.push();
    machine.advance_ms(10);
  }
  machine.advance_ms(kNoticedMs);
  CHECK_FALSE(machine.reports_loss());
  CHECK(machine.node().storage().durability().saving().figures().saves <= 3);
  machine.check_survives_power_cut();
}

TEST_CASE("file watch: a snapshot or a stop notices a loss at once", "[durability]") {
  Machine machine;
  machine.set("appendonly", GENERATE("yes", "no"));
  machine.advance_ms(kNoticedMs);
  if (GENERATE(true, false)) {
    machine.remove("log-");
  } else {
    machine.disk().cut_off(machine.paths("log-").back(), 0);
  }
  SECTION("a snapshot") { REQUIRE(machine.ask({"SAVE"}) == "+OK\r\n"); }
  SECTION("a stop") {
    auto client = machine.connect();
    machine.at_once(client, {"SHUTDOWN", "NOSAVE"});
    for (int ms = 0; ms < 500 && machine.edge().stopped_with != 0; ++ms) machine.advance_ms(1);
    REQUIRE(machine.edge().stopped_with == 0);
  }
  machine.check_survives_power_cut();
}

TEST_CASE("file watch: files may vanish at any moment of a rewrite", "[durability]") {
  Machine machine;
  machine.remove("log-");
  machine.ask({"BGSAVE"});
  machine.advance_ms(GENERATE(range<uint64_t>(0, 30, 3)));
  machine.remove("");
  machine.push();
  machine.advance_ms(3 * kNoticedMs);
  machine.check_survives_power_cut();
}

TEST_CASE("file watch: a loss is reported until the rewrite succeeds", "[durability]") {
  Machine machine;
  machine.remove("log-");
  machine.disk().fail(sim::SimDisk::Operation::create, {.count = 1'000});
  machine.advance_ms(kNoticedMs);
  CHECK(machine.reports_loss());
  CHECK(machine.ask({"SET", "key", "1"}).starts_with("-MISCONF"));
  machine.disk().heal();
  machine.advance_ms(4 * kNoticedMs);
  CHECK_FALSE(machine.reports_loss());
  machine.check_survives_power_cut();
}

TEST_CASE("file watch: a directory that another node has taken is left alone", "[durability]") {
  fails_with("files: another node's files are overwritten");
  Machine machine;
  machine.remove("");
  auto other = persistence::DataDirectory::open(machine.disk(), machine.rng, Machine::kDirectory);
  REQUIRE(other);
  const bool has_stopped = GENERATE(true, false);
  if (has_stopped) other->reset();
  machine.advance_ms(kNoticedMs);
  CHECK(machine.reports_loss());
  CHECK(machine.ask({"SAVE"}).starts_with("-"));
  CHECK(machine.paths("log-").empty());
}

}  // namespace
}  // namespace quoris::server::file_watch_test

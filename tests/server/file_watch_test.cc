// Files that are deleted or damaged under a running node.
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

  // Damages the last byte or the head of the newest such file.
  void damage(std::string_view prefix, bool is_at_end, bool is_unreadable) {
    std::vector<std::string> found = paths(prefix);
    std::erase_if(found, [](const std::string& path) { return path.ends_with(".tmp"); });
    const std::string& path = found.back();
    const size_t offset = is_at_end ? disk().durable_content(path)->find_last_not_of('\0') : 10;
    is_unreadable ? disk().make_unreadable(path, offset) : disk().rot(path, offset);
  }

  [[nodiscard]] size_t times_logged(std::string_view text) const {
    return static_cast<size_t>(std::ranges::count_if(log_lines(), [text](const std::string& line) {
      return line.find(text) != std::string::npos;
    }));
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

TEST_CASE("file watch: damaged files are rewritten at REPAIR NOW", "[durability]") {
  fails_with("files: a reread gets the page cache");
  const char* const prefix = GENERATE("log-0", "snapshot-", "quoris.identity", "quoris.manifest");
  const bool is_at_end = GENERATE(true, false);
  const bool is_unreadable = GENERATE(false, true);
  Machine machine;
  machine.advance_ms(1'500);
  machine.damage(prefix, is_at_end, is_unreadable);
  REQUIRE(machine.ask({"REPAIR", "NOW"}) == ":0\r\n");
  machine.advance_ms(kNoticedMs);
  CHECK(machine.times_logged("damaged files: 1") == 1);
  CHECK_FALSE(machine.reports_loss());
  machine.check_survives_power_cut();
}

TEST_CASE("file watch: intact files are left alone while writes go on", "[durability]") {
  Machine machine;
  machine.set("appendfsync", GENERATE("always", "everysec"));
  // The frames of this value are larger than one read.
  REQUIRE(machine.ask({"SETRANGE", "large", "2500000", "x"}) == ":2500001\r\n");
  REQUIRE(machine.ask({"SAVE"}) == "+OK\r\n");
  for (size_t pass = 1; pass <= 5; ++pass) {
    machine.ask({"REPAIR", "NOW"});
    for (int i = 0; i < 100 && machine.times_logged("damaged files:") < pass; ++i) {
      machine.push();
      machine.advance_ms(5);
    }
  }
  CHECK(machine.times_logged("damaged files: 0") == 5);
}

TEST_CASE("file watch: damage is found in the background", "[durability]") {
  fails_with("files: only a request begins a reread");
  Machine machine;
  machine.set("hz", "1");
  machine.advance_ms(1'500);
  machine.damage("log-0", true, false);
  for (int second = 0; second < 3'610; ++second) {
    machine.env.timers().advance(1'000'000);
    machine.turn();
  }
  machine.advance_ms(kNoticedMs);
  CHECK(machine.times_logged("is being rewritten") == 1);
  machine.check_survives_power_cut();
}

}  // namespace
}  // namespace quoris::server::file_watch_test

// A node without `appendonly`: the log is written while a snapshot is made, and what changes
// between two of them is in none. Whenever it ends, a start finds the last good snapshot with its
// log.
#include <catch2/catch.hpp>
#include <functional>
#include <set>

#include "persistence/check.h"
#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"

namespace quoris::server::durability_gap_test {
namespace {

using persistence::Manifest;

class Machine : public DurableMachine {
 public:
  using DurableMachine::DurableMachine;

  bool start(std::string_view appendonly) {
    set("appendonly", appendonly);
    return DurableMachine::start();
  }

  void append(std::string_view text) { REQUIRE(ask({"APPEND", "text", text})[0] == ':'); }

  // Without the reply's head and end.
  std::string text() {
    const std::string reply = ask({"GET", "text"});
    const size_t begin = reply.find('\n') + 1;
    return reply.size() > begin + 2 ? reply.substr(begin, reply.size() - begin - 2) : "";
  }

  void save() {
    REQUIRE(ask({"SAVE"}) == "+OK\r\n");
    advance_ms(2'000);
  }

  Manifest manifest() {
    const auto manifest = persistence::read_manifest(disk(), kDirectory);
    REQUIRE(manifest);
    return *manifest;
  }

  bool is_sound() {
    const auto sound = persistence::check_directory(disk(), kDirectory, [](std::string_view) {});
    REQUIRE(sound);
    return *sound;
  }
};

// Runs `scenario` with the power going after each number of steps of the disk, to the end; gives
// what the key "text" was at the starts that followed, each once.
std::set<std::string> texts_after_crashes(std::string_view appendonly,
                                          const std::function<void(Machine&)>& prepare,
                                          const std::function<void(Machine&)>& scenario) {
  std::set<std::string> texts;
  bool went_through = false;
  for (uint64_t steps = 0; !went_through; ++steps) {
    CAPTURE(steps);
    Machine machine(steps + 1);
    prepare(machine);
    machine.env.disk().stop_after(steps);
    scenario(machine);
    machine.advance_ms(3'000);
    went_through = !machine.env.disk().stopped();
    machine.crash();
    CHECK(machine.is_sound());
    REQUIRE(machine.start(appendonly));
    const std::string text = machine.text();
    texts.insert(text);
    // It goes on from there.
    machine.append("!");
    machine.save();
    machine.crash();
    REQUIRE(machine.is_sound());
    REQUIRE(machine.start(appendonly));
    REQUIRE(machine.text() == text + "!");
    REQUIRE(steps < 500);
  }
  return texts;
}

// One snapshot, and a change behind it.
void saved_and_changed(Machine& machine) {
  REQUIRE(machine.start("no"));
  machine.append("a");
  machine.save();
  machine.append("b");
}

TEST_CASE("gap: a power cut while a snapshot is made leaves it or the one before", "[server]") {
  for (const std::string_view appendonly : {"no", "yes"}) {
    const auto texts = texts_after_crashes(appendonly, saved_and_changed, [](Machine& machine) {
      machine.ask({"BGSAVE"});
      machine.ask({"APPEND", "text", "c"});
    });
    CHECK(texts == std::set<std::string>{"a", "abc"});
  }
}

TEST_CASE("gap: a stop without `appendonly` is a clean one", "[server]") {
  Machine machine;
  REQUIRE(machine.start("no"));
  machine.append("a");
  auto client = machine.connect();
  machine.send(client, {"SHUTDOWN"});
  machine.advance_ms(1'000);
  CHECK(machine.edge().stopped_with == 0);
  machine.crash();
  const auto identity = persistence::read_identity(machine.disk(), Machine::kDirectory);
  REQUIRE(identity);
  CHECK(identity->clean_end.has_value());
  REQUIRE(machine.start("no"));
  CHECK(machine.text() == "a");
}

TEST_CASE("gap: a disk that is full of flushed data is emptied, whenever the power goes",
          "[server]") {
  const auto fill = [](Machine& machine) {
    REQUIRE(machine.start("yes"));
    machine.append("a");
    machine.advance_ms(2'000);
    machine.disk().set_capacity(machine.disk().bytes_used());
    machine.ask({"APPEND", "text", "b"});
    machine.advance_ms(2'000);
    REQUIRE(machine.node().storage().durability().log_fails());
  };
  for (const std::string_view appendonly : {"no", "yes"}) {
    const auto texts = texts_after_crashes(appendonly, fill, [](Machine& machine) {
      machine.set("appendonly", "no");
      machine.ask({"FLUSHALL"});
      machine.advance_ms(3'000);
      // A snapshot and a log beside it need more than the few bytes that there were.
      machine.disk().set_capacity(sim::SimDisk::kUnlimited);
      machine.set("appendonly", "yes");
      machine.advance_ms(2'000);
      machine.ask({"APPEND", "text", "c"});
    });
    CHECK(texts == std::set<std::string>{"", "a", "c"});
  }
}

TEST_CASE("gap: a snapshot after a flush of everything lets go of all before it", "[server]") {
  Machine machine;
  machine.set("restore-retention", "0");
  REQUIRE(machine.start("yes"));
  for (int i = 0; i < 100; ++i) machine.append(std::string(10'000, 'x'));
  machine.save();
  machine.save();
  const uint64_t full = machine.disk().bytes_used();
  REQUIRE(machine.ask({"FLUSHALL"}) == "+OK\r\n");
  machine.save();
  CHECK(machine.manifest().begins_empty);
  CHECK(machine.manifest().snapshots.size() == 1);
  CHECK(machine.disk().bytes_used() + 1'900'000 < full);
  machine.append("a");
  machine.advance_ms(2'000);
  machine.crash();
  CHECK(machine.is_sound());
  REQUIRE(machine.start("yes"));
  machine.append("b");
  machine.save();
  machine.save();
  CHECK_FALSE(machine.manifest().begins_empty);
  CHECK(machine.text() == "ab");
}

TEST_CASE("gap: a log that is closed at a snapshot of no data is not missed", "[server]") {
  Machine machine;
  REQUIRE(machine.start("yes"));
  machine.append("a");
  REQUIRE(machine.ask({"FLUSHALL"}) == "+OK\r\n");
  machine.save();
  machine.set("appendonly", "no");
  machine.advance_ms(2'000);
  REQUIRE(machine.manifest().begins_empty);
  REQUIRE(machine.manifest().log_end == machine.manifest().log_begin);
  for (size_t i = 0; i < 2; ++i) {
    machine.crash();
    CHECK(machine.is_sound());
    REQUIRE(machine.start("no"));
    CHECK(machine.text().empty());
  }
}

TEST_CASE("gap: without a smallest size of the log, no data is saved once", "[server]") {
  Machine machine;
  machine.set("auto-aof-rewrite-min-size", "0");
  REQUIRE(machine.start("yes"));
  machine.append("a");
  REQUIRE(machine.ask({"FLUSHALL"}) == "+OK\r\n");
  machine.advance_ms(5'000);
  const uint64_t saves = machine.node().storage().durability().saving().figures().saves;
  machine.advance_ms(10'000);
  CHECK(machine.node().storage().durability().saving().figures().saves == saves);
}

TEST_CASE("gap: a power cut while `appendonly` is switched on", "[server]") {
  for (const std::string_view appendonly : {"no", "yes"}) {
    const auto texts = texts_after_crashes(appendonly, saved_and_changed, [](Machine& machine) {
      machine.set("appendonly", "yes");
      machine.ask({"APPEND", "text", "c"});
      machine.advance_ms(2'000);
      machine.ask({"APPEND", "text", "d"});
    });
    CHECK(texts.contains("a"));
    CHECK(texts.contains("abcd"));
    for (const std::string& text : texts) {
      CAPTURE(text);
      CHECK((text == "a" || text.starts_with("ab")));
    }
  }
}

TEST_CASE("gap: a power cut while `appendonly` is switched off, and behind that", "[server]") {
  for (const std::string_view appendonly : {"no", "yes"}) {
    const auto prepare = [](Machine& machine) {
      REQUIRE(machine.start("yes"));
      machine.append("a");
      machine.advance_ms(2'000);
    };
    const auto texts = texts_after_crashes(appendonly, prepare, [](Machine& machine) {
      machine.set("appendonly", "no");
      machine.advance_ms(2'000);
      machine.ask({"APPEND", "text", "b"});
      machine.ask({"BGSAVE"});
      machine.ask({"APPEND", "text", "c"});
    });
    CHECK(texts == std::set<std::string>{"a", "abc"});
  }
}

TEST_CASE("gap: what was not logged does not come back in pieces when `appendonly` changes",
          "[server]") {
  Machine machine;
  saved_and_changed(machine);
  CHECK(machine.manifest().log_end);
  machine.crash();
  REQUIRE(machine.start("yes"));
  CHECK(machine.text() == "a");
  CHECK_FALSE(machine.manifest().log_end);
  machine.append("c");
  machine.advance_ms(2'000);
  machine.crash();
  REQUIRE(machine.start("no"));
  CHECK(machine.text() == "ac");
  const Manifest manifest = machine.manifest();
  REQUIRE(manifest.log_end);
  CHECK(*manifest.log_end > manifest.snapshots[0].end);
  machine.append("d");
  machine.crash();
  REQUIRE(machine.start("yes"));
  CHECK(machine.text() == "ac");
}

TEST_CASE("gap: the manifest names no snapshot from before one", "[server]") {
  Machine machine;
  saved_and_changed(machine);
  machine.save();
  Manifest manifest = machine.manifest();
  REQUIRE(manifest.snapshots.size() == 1);
  CHECK(manifest.log_begin == manifest.snapshots[0].begin);
  CHECK(manifest.log_end == manifest.snapshots[0].end);
  CHECK(manifest.needs_snapshot);
  machine.set("appendonly", "yes");
  machine.advance_ms(2'000);
  manifest = machine.manifest();
  REQUIRE(manifest.snapshots.size() == 1);
  CHECK_FALSE(manifest.log_end);
  machine.append("c");
  machine.save();
  CHECK(machine.manifest().snapshots.size() == 2);
}

TEST_CASE("gap: a snapshot's manifest says where the log ends, and is not written twice",
          "[server]") {
  Machine machine;
  saved_and_changed(machine);
  // The third file that would be replaced, after snapshot and manifest.
  machine.env.disk().fail(sim::SimDisk::Operation::rename, {.after = 2});
  REQUIRE(machine.ask({"SAVE"}) == "+OK\r\n");
  CHECK(machine.node().storage().durability().log() == nullptr);
  CHECK(machine.manifest().log_end == machine.manifest().snapshots[0].end);
}

TEST_CASE("gap: if the snapshot behind one fails another is made", "[server]") {
  Machine machine;
  saved_and_changed(machine);
  machine.env.disk().fail(sim::SimDisk::Operation::rename, {});
  machine.set("appendonly", "yes");
  machine.advance_ms(2'000);
  REQUIRE(machine.node().storage().durability().saving().has_failed());
  CHECK(machine.manifest().log_end);
  machine.advance_ms(8'000);
  CHECK_FALSE(machine.manifest().log_end);
  machine.append("c");
  machine.advance_ms(2'000);
  machine.crash();
  REQUIRE(machine.start("yes"));
  CHECK(machine.text() == "abc");
}

TEST_CASE("gap: what was logged for a snapshot that failed doesn't count", "[server]") {
  for (const std::string_view appendonly : {"no", "yes"}) {
    Machine machine;
    saved_and_changed(machine);
    machine.set("stop-writes-on-bgsave-error", "no");
    machine.disk().fail(sim::SimDisk::Operation::rename, {});
    auto client = machine.connect();
    machine.at_once(client, {"BGSAVE"});
    machine.at_once(client, {"APPEND", "text", "c"});
    REQUIRE(machine.node().storage().durability().log()->figures().unsynced > 0);
    machine.advance_ms(2'000);
    CHECK(machine.text() == "abc");
    REQUIRE(machine.node().storage().durability().saving().has_failed());
    REQUIRE(machine.node().storage().durability().log() == nullptr);
    CHECK(machine.manifest().log_end == machine.manifest().snapshots[0].end);
    machine.append("d");
    machine.crash();
    REQUIRE(machine.start(appendonly));
    CHECK(machine.text() == "a");
    machine.append("e");
    machine.save();
    machine.crash();
    REQUIRE(machine.start(appendonly));
    CHECK(machine.text() == "ae");
  }
}

TEST_CASE("gap: who goes on writing doesn't keep the log open", "[server]") {
  Machine machine;
  saved_and_changed(machine);
  machine.disk().set_latency_us(5'000);
  REQUIRE(machine.ask({"BGSAVE"})[0] == '+');
  auto client = machine.connect();
  const auto write_for_ms = [&](int ms) {
    for (int i = 0; i < ms; ++i) {
      machine.send(client, {"APPEND", "text", "x"});
      machine.advance_ms(1);
    }
  };
  write_for_ms(100);
  CHECK(machine.node().storage().durability().saving().figures().saves == 2);
  CHECK(machine.node().storage().durability().log() == nullptr);
  // The next one begins while the one before is being closed.
  REQUIRE(machine.ask({"BGSAVE"})[0] == '+');
  for (int i = 0; i < 100 && !machine.node().storage().durability().is_closing_log(); ++i)
    write_for_ms(1);
  REQUIRE(machine.node().storage().durability().is_closing_log());
  CHECK(machine.ask({"BGSAVE"}) == "+Background saving started\r\n");
  CHECK(machine.node().storage().durability().saving().is_running());
  write_for_ms(100);
  CHECK(machine.node().storage().durability().saving().figures().saves == 4);
  const std::string text = machine.text();
  machine.crash();
  REQUIRE(machine.start("no"));
  CHECK(text.starts_with(machine.text()));
  CHECK(machine.text().size() > 100);
}

TEST_CASE("gap: `appendonly` comes back while the log is being closed", "[server]") {
  Machine machine;
  REQUIRE(machine.start("yes"));
  machine.append("a");
  machine.advance_ms(2'000);
  machine.env.disk().fail(sim::SimDisk::Operation::rename, {.count = 1'000});
  machine.set("appendonly", "no");
  machine.advance_ms(1'100);
  machine.env.disk().stop_failing(sim::SimDisk::Operation::rename);
  REQUIRE(machine.node().storage().durability().is_closing_log());
  machine.append("b");
  machine.set("appendonly", "yes");
  machine.advance_ms(5'000);
  CHECK_FALSE(machine.node().storage().durability().is_closing_log());
  machine.append("c");
  machine.advance_ms(2'000);
  machine.crash();
  REQUIRE(machine.start("yes"));
  CHECK(machine.text() == "abc");
}

TEST_CASE("gap: where the log ends is told as soon as the manifest can be", "[server]") {
  Machine machine;
  REQUIRE(machine.start("yes"));
  machine.append("a");
  machine.advance_ms(2'000);
  machine.env.disk().fail(sim::SimDisk::Operation::rename, {.count = 1'000});
  machine.set("appendonly", "no");
  machine.advance_ms(1'000);
  machine.env.disk().stop_failing(sim::SimDisk::Operation::rename);
  REQUIRE(machine.node().storage().durability().log() != nullptr);
  CHECK_FALSE(machine.manifest().log_end);
  machine.append("b");
  machine.advance_ms(5'000);
  REQUIRE(machine.node().storage().durability().log() == nullptr);
  machine.append("c");
  machine.crash();
  REQUIRE(machine.start("no"));
  CHECK(machine.text() == "a");
}

}  // namespace

TEST_CASE("gap: versions never go back across a restart", "[server]") {
  DurableMachine machine;
  machine.set("appendonly", "no");
  REQUIRE(machine.start());
  auto client = machine.connect();
  CHECK(machine.ask(client, {"SET", "a", "1"}) == "+OK\r\n");
  const store::Version before = machine.node().storage().store().versions().last();
  machine.kill();
  REQUIRE(machine.start());
  CHECK(machine.node().storage().store().versions().last() >= before);
}

TEST_CASE("durability: a start that fails after loading serves no client", "[durability]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  // After an unclean end, the recovery itself would rename a file.
  machine.node().shutdown({}, [] {});
  machine.advance_ms(1'000);
  machine.kill();
  machine.disk().fail(sim::SimDisk::Operation::rename, {});
  REQUIRE_FALSE(machine.start());
  REQUIRE_FALSE(machine.node().storage().durability().is_loading());
  // The loop still finishes its turn before the process ends.
  CHECK(machine.node().runtime().is_sealed());
  CHECK(machine.connect().handler == nullptr);
}

TEST_CASE("durability: without a log, no write is acknowledged behind the final snapshot",
          "[durability]") {
  fails_with("server: writes go on after the final snapshot");
  Machine machine;
  machine.disk().set_latency_us(5'000);
  REQUIRE(machine.start("no"));
  auto client = machine.connect();
  REQUIRE(machine.ask(client, {"RPUSH", "list", "x"}) == ":1\r\n");
  machine.node().shutdown({.save = true}, [] {});
  size_t acknowledged = 1;
  for (int ms = 0; ms < 3'000 && machine.edge().stopped_with != 0; ++ms) {
    if (ms < 100) machine.send(client, {"RPUSH", "list", "x"});
    machine.advance_ms(1);
    acknowledged += static_cast<size_t>(std::ranges::count(client.received(), ':'));
  }
  REQUIRE(machine.edge().stopped_with == 0);
  machine.kill();
  REQUIRE(machine.start("no"));
  CHECK(machine.ask({"LLEN", "list"}) == fmt::format(":{}\r\n", acknowledged));
}

}  // namespace quoris::server::durability_gap_test

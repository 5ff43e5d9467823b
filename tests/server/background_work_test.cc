// Snapshots, expiry and exports beside long turns, long values and full memory.
#include <string>

#include "tests/server/durable_machine.h"

namespace quoris::server::background_work_test {
namespace {

// Each turn takes 60 ms, and each step of background work 0.1 ms.
template <class IsDone>
int long_turns_until(DurableMachine& machine, const IsDone& is_done) {
  machine.env.clock().set_cost_of_look(100);
  int turns = 0;
  for (; !is_done() && turns < 1000; ++turns) {
    machine.edge().sleep_us(60'000);
    machine.env.timers().advance(0);
  }
  return turns;
}

void fill(DurableMachine& machine, std::string_view options) {
  const std::string script =
      fmt::format("for i = 1, 40000 do redis.call('SET', i, 'v'{}) end", options);
  REQUIRE(machine.ask({"EVAL", script, "0"}) == "$-1\r\n");
}

TEST_CASE("background work: long turns don't starve expiry", "[server]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  fill(machine, ", 'EX', 10");
  machine.edge().sleep_us(11'000'000);
  const store::Keyspace& keys = machine.node().storage().store().db(DbIndex{0});
  CHECK(long_turns_until(machine, [&] { return keys.size() == 0; }) <= 3);
}

TEST_CASE("background work: long turns don't starve a snapshot", "[server]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  SECTION("many keys") { fill(machine, ""); }
  SECTION("many bytes") { machine.ask({"SETRANGE", "long", "40000000", "end"}); }
  machine.ask({"BGSAVE"});
  const Saving& saving = machine.node().storage().durability().saving();
  REQUIRE(saving.is_walking());
  const int turns = long_turns_until(machine, [&] { return !saving.is_walking(); });
  CHECK(turns <= 20);
  CHECK(turns >= 3);
}

TEST_CASE("background work: a snapshot reads a long string in pieces while it changes",
          "[server]") {
  const std::string change = GENERATE("APPEND", "SET", "RENAME", "DEL");
  DurableMachine machine;
  REQUIRE(machine.start());
  machine.ask({"SETRANGE", "long", "12000000", "end"});
  machine.ask({"SETRANGE", "long", "5000000", "middle"});
  machine.env.clock().set_cost_of_look(100);
  machine.ask({"BGSAVE"});
  machine.advance_ms(2);
  const Saving& saving = machine.node().storage().durability().saving();
  REQUIRE(saving.figures().entries_done == 1);
  CHECK(saving.memory() < 5'000'000);
  machine.ask({"SETRANGE", "long", "5", "behind the walk"});
  machine.ask({"SETRANGE", "long", "11000000", "ahead of it"});
  machine.ask({change, "long", "other"});
  REQUIRE(saving.is_walking());
  machine.env.clock().set_cost_of_look(0);
  machine.advance_ms(3000);
  REQUIRE(saving.figures().saves == 1);
  const std::string wanted = machine.ask({"MGET", "long", "other"});
  machine.kill();
  REQUIRE(machine.start());
  CHECK((machine.ask({"MGET", "long", "other"}) == wanted));
}

// A full node with a list of 12 MB, and an export that has just begun.
class FullNode {
 public:
  static constexpr size_t kItems = 3000;

  FullNode() {
    machine.set("appendonly", "no");
    REQUIRE(machine.start());
    client_ = machine.connect();
    for (size_t i = 0; i < kItems; ++i) ask({"RPUSH", "list", item});
    limit = used() + 10'000;
    machine.set("maxmemory", std::to_string(limit));
    REQUIRE(exports().serve({}, {.action = ExportRequest::Action::begin}).error.empty());
  }

  std::string ask(std::initializer_list<std::string_view> words) {
    return machine.at_once(client_, words);
  }

  Exports& exports() { return machine.node().exec().exports(); }

  size_t used() { return machine.node().storage().store().memory() + exports().memory(); }

  // Returns the keys, or the error.
  std::string read_all() {
    std::string keys;
    for (ExportRequest request{.action = ExportRequest::Action::read};; ++request.page) {
      const ExportAnswer answer = exports().serve({}, request);
      if (!answer.error.empty()) return answer.error;
      REQUIRE(answer.keys.size() < exports().memory_limit() / 4);
      keys += answer.keys;
      if (answer.is_last_page) return keys;
    }
  }

  DurableMachine machine;
  const std::string item = std::string(4000, 'x');
  size_t limit = 0;

 private:
  DurableMachine::Client client_ = {};
};

TEST_CASE("background work: a deleted value goes to disk before keys need its memory", "[server]") {
  FullNode node;
  node.ask({"DEL", "list"});
  REQUIRE(node.exports().memory() > node.limit / 2);
  SECTION("while time passes") { node.machine.advance_ms(100); }
  SECTION("while writes leave no time") {
    for (int i = 0; i < 1000; ++i) {
      REQUIRE(node.ask({"SET", std::to_string(i), node.item}) == "+OK\r\n");
      REQUIRE(node.used() < node.limit + node.exports().memory_limit());
    }
  }
  CHECK(node.exports().memory() < node.exports().memory_limit());
  CHECK(std::ranges::count(node.read_all(), 'x') == FullNode::kItems * 4000);
}

TEST_CASE("background work: a full disk fails an export, and no write", "[server]") {
  FullNode node;
  node.machine.disk().set_capacity(0);
  CHECK(node.ask({"FLUSHALL"}) == "+OK\r\n");
  CHECK(node.exports().memory() < 1000);
  CHECK(node.read_all().starts_with("ERR the export fell too far behind"));
}

}  // namespace
}  // namespace quoris::server::background_work_test

#include "server/storage/memory_budget.h"

#include <catch2/catch.hpp>
#include <map>
#include <string>
#include <vector>

#include "base/units.h"
#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server {
namespace {

// A node of 256 MiB, whose ceiling is 229 MiB, with holders that only exist in its heap's size.
class BudgetedNode final : private MemoryHolders {
 public:
  BudgetedNode() {
    node.give_flag("memory-limit", "256mb");
    REQUIRE(node.set("maxmemory", "0"));
    node.host().heap_bytes = 0;
    budget.add_holders(*this);
  }

  ~BudgetedNode() override { budget.remove_holders(*this); }

  void hold(char name, MemoryPriority priority, uint64_t bytes) {
    node.host().heap_bytes += bytes;
    const auto drop = [this, name, bytes] {
      shed += name;
      node.host().heap_bytes -= bytes;
      holders_.erase(name);
    };
    holders_[name] = {.priority = priority, .bytes = bytes, .shed = drop};
  }

  TestNode node;
  MemoryBudget& budget = node.node().storage().budget();
  std::string shed;

 private:
  void list_holders(std::vector<MemoryHolder>& holders) override {
    for (const auto& [name, holder] : holders_) holders.push_back(holder);
  }

  std::map<char, MemoryHolder> holders_;
};

}  // namespace

TEST_CASE("memory budget: the largest holder of the lowest priority goes first", "[budget]") {
  fails_with("memory: no holder is shed");
  BudgetedNode small;
  small.hold('a', MemoryPriority::client, 20 * kMiB);
  small.hold('b', MemoryPriority::client, 30 * kMiB);
  small.hold('c', MemoryPriority::protected_client, 80 * kMiB);
  small.hold('d', MemoryPriority::index, 97 * kMiB);
  small.hold('e', MemoryPriority::client, 1000);
  CHECK(small.budget.take(kMiB));
  CHECK(small.shed.empty());
  CHECK(small.budget.take(10 * kMiB));
  CHECK(small.shed == "b");
  CHECK(small.budget.take(200 * kMiB, {.priority = MemoryPriority::replication}));
  CHECK(small.shed == "bacd");
}

TEST_CASE("memory budget: nobody is shed for a larger client, or in vain", "[budget]") {
  BudgetedNode small;
  small.node.host().heap_bytes = 197 * kMiB;
  small.hold('a', MemoryPriority::client, 30 * kMiB);
  CHECK_FALSE(small.budget.take(10 * kMiB, {.held = 25 * kMiB}));
  CHECK_FALSE(small.budget.take(40 * kMiB, {.priority = MemoryPriority::replication}));
  CHECK(small.shed.empty());
}

TEST_CASE("memory budget: promises and unusual fragmentation are not available", "[budget]") {
  BudgetedNode small;
  small.node.host().heap_bytes = 97 * kMiB;
  {
    MemoryPromise promise(small.budget);
    promise.set(32 * kMiB);
    CHECK(small.budget.available() == 100 * kMiB);
  }
  CHECK(small.budget.available() == 132 * kMiB);
  small.budget.note_allocator({.active = 137 * kMiB});
  CHECK(small.budget.available() == 100 * kMiB);
}

TEST_CASE("memory budget: without maxmemory, data stops growing and is never evicted", "[budget]") {
  TestNode node;
  node.give_flag("memory-limit", "35mb");
  REQUIRE(node.set("maxmemory-policy", "allkeys-lru"));
  TestClient client = node.connect();
  const std::string value(50'000, 'x');
  int keys = 0;
  while (keys < 400 && client.ask({"SET", std::to_string(keys), value}) == "+OK\r\n") ++keys;
  CHECK(keys > 200);
  CHECK(keys < 270);
  CHECK(client.ask({"SET", "k", "v"}).starts_with("-OOM"));
  CHECK(client.ask({"DBSIZE"}) == ":" + std::to_string(keys) + "\r\n");
  CHECK(client.ask({"DEL", "0", "1", "2"}) == ":3\r\n");
  CHECK(client.ask({"SET", "k", "v"}) == "+OK\r\n");
}

TEST_CASE("memory budget: a burst of clients takes no buffer for each", "[budget]") {
  fails_with("memory: a burst keeps its input buffers");
  constexpr size_t kClients = 2000;
  TestNode node;
  std::vector<TestClient> clients;
  uint64_t input = 0;
  for (size_t i = 0; i < kClients; ++i) {
    clients.push_back(node.connect());
    clients.back().send_request({"INCR", "hits"});
    input += clients.back().session().input_memory();
  }
  CHECK(input < 8 * kMiB);
  // Commands read the CPU clock only through INFO, which thereby observes the middle of the turn.
  uint64_t output = 0;
  node.host().on_cpu_clock = [&] {
    for (TestClient& client : clients) output += client.session().output_memory();
  };
  clients.back().send_request({"INFO", "cpu"});
  node.turn();
  CHECK(output > 0);
  CHECK(output < 8 * kMiB);
  CHECK(clients.back().received().starts_with(":2000\r\n"));
}

TEST_CASE("memory budget: a read that brings no input takes no buffer", "[budget]") {
  TestNode node;
  TestClient worker = node.connect();
  worker.ask({"BLPOP", "jobs", "0"});
  CHECK_FALSE(worker.session().read_buffer().empty());
  CHECK(worker.session().input_memory() == 0);
}

TEST_CASE("memory budget: paused clients give up their spare input before any is shed",
          "[budget]") {
  constexpr size_t kClients = 250;
  BudgetedNode small;
  small.node.connect().ask({"CLIENT", "PAUSE", "1000", "WRITE"});
  std::vector<TestClient> clients;
  clients.reserve(kClients);
  for (size_t i = 0; i < kClients; ++i) {
    clients.push_back(small.node.connect());
    clients.back().ask({"BLPOP", "jobs", "0"});
  }
  small.node.host().heap_bytes = small.budget.ceiling() + kMiB;
  small.node.connect().ask({"PING"});
  for (TestClient& client : clients) {
    REQUIRE_FALSE(client.stream().destroyed);
    REQUIRE(client.session().input_memory() < 4096);
  }
}

TEST_CASE("memory budget: new connections share a reserve once memory is used up", "[budget]") {
  constexpr size_t kReserved = 64;
  const std::string refusal = "-OOM this node has no memory for another connection\r\n";
  BudgetedNode small;
  TestClient regular = small.node.connect();
  regular.ask({"BLPOP", "jobs", "0"});
  small.node.host().heap_bytes = small.budget.ceiling();
  std::vector<TestClient> reserve;
  reserve.reserve(kReserved);
  for (size_t i = 0; i < kReserved; ++i) reserve.push_back(small.node.connect());
  reserve[5].ask({"BLPOP", "jobs", "0"});

  for (const size_t replaced : {5U, 0U}) {
    reserve.push_back(small.node.connect());
    CHECK(reserve.back().ask({"DEL", "key"}) == ":0\r\n");
    CHECK(reserve[replaced].received() == refusal);
    CHECK(reserve[replaced].stream().destroyed);
  }
  for (TestClient& client : reserve) client.send("PI");
  CHECK(small.node.connect().received() == refusal);
  CHECK_FALSE(regular.stream().destroyed);
}

TEST_CASE("memory budget: send queues count until they have drained", "[budget]") {
  fails_with("memory: send queues do not count");
  BudgetedNode small;
  small.node.host().heap_bytes = 97 * kMiB;
  small.node.host().send_queues = small.node.host().counted_send_queues = 100 * kMiB;
  CHECK_FALSE(small.budget.take(40 * kMiB));
  small.node.host().send_queues = 0;
  CHECK(small.budget.take(40 * kMiB));
}

}  // namespace quoris::server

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

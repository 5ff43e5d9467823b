#include "server/connection/client_memory.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/server/node_fixture.h"

namespace quoris::server::client_memory_test {
namespace {

// Half a request that the node has to keep.
void begin_request(TestClient& client, size_t bytes) {
  client.send_all("*2\r\n$4\r\nECHO\r\n$" + std::to_string(2 * bytes) + "\r\n");
  client.send_all(std::string(bytes, 'x'));
}

TEST_CASE("maxmemory-clients: the largest clients are closed, and no more than it takes",
          "[server]") {
  TestNode node;
  TestClient small = node.connect();
  TestClient medium = node.connect();
  TestClient large = node.connect();
  small.ask({"PING"});
  begin_request(medium, kMiB);
  begin_request(large, 2 * kMiB);
  const size_t held = medium.session().memory() + large.session().memory();
  REQUIRE(node.set("maxmemory-clients", std::to_string(held + kMiB)));
  node.turn();
  CHECK_FALSE(large.stream().destroyed);
  TestClient other = node.connect();
  begin_request(other, 2 * kMiB);
  CHECK(large.stream().destroyed);
  CHECK_FALSE(other.stream().destroyed);
  CHECK_FALSE(medium.stream().destroyed);
  CHECK(small.ask({"PING"}) == "+PONG\r\n");
  CHECK(node.node().runtime().stats().evicted_clients == 1);
}

TEST_CASE("maxmemory-clients: a limit that is set later holds for those who are there",
          "[server]") {
  TestNode node;
  TestClient spared = node.connect();
  TestClient reader = node.connect();
  CHECK(spared.ask({"CLIENT", "NO-EVICT", "ON"}) == "+OK\r\n");
  begin_request(spared, kMiB);
  reader.ask({"SET", "k", std::string(kMiB, 'x')});
  reader.stream().takes_nothing = true;
  reader.ask({"GET", "k"});
  REQUIRE(node.set("maxmemory", "100mb"));
  REQUIRE(node.set("maxmemory-clients", "50%"));
  node.turn();
  CHECK_FALSE(reader.stream().destroyed);
  REQUIRE(node.set("maxmemory-clients", "1%"));
  node.turn();
  CHECK(reader.stream().destroyed);
  CHECK_FALSE(spared.stream().destroyed);
  REQUIRE(node.set("maxmemory-clients", "0"));
  begin_request(spared, 0);
  CHECK(node.node().runtime().stats().evicted_clients == 1);
}

TEST_CASE("client memory: the total of many clients is kept, and not summed on demand",
          "[server]") {
  TestNode node;
  std::vector<TestClient> clients;
  clients.reserve(300);
  while (clients.size() < 300) clients.push_back(node.connect());
  const ClientMemory& memory = node.node().connections().client_memory();
  const auto total_after_a_second = [&] {
    for (int i = 0; i < 12; ++i) node.advance_ms(100);
    return memory.total();
  };
  const uint64_t idle = total_after_a_second();
  CHECK(idle >= 300 * sizeof(Session));
  begin_request(clients.front(), kMiB);
  CHECK(memory.total() < idle + kMiB);
  CHECK(total_after_a_second() >= idle + kMiB);
}

TEST_CASE("client memory: a heap that others have filled costs only a client beyond the allowance",
          "[server]") {
  TestNode node;
  node.give_flag("memory-limit", "256mb");
  node.node().storage().settings_changed();
  TestClient reader = node.connect();
  reader.ask({"SET", "k", std::string(kMiB / 2, 'x')});
  node.host().heap_bytes = 240 * kMiB;
  reader.stream().takes_nothing = true;
  reader.ask({"GET", "k"});
  CHECK(reader.stream().stuck > kMiB / 2);
  CHECK_FALSE(reader.stream().destroyed);
  for (int i = 0; i < 10 && !reader.stream().destroyed; ++i) reader.ask({"GET", "k"});
  CHECK(reader.stream().destroyed);
  CHECK(node.connect().ask({"DEL", "k"}) == ":1\r\n");
}

}  // namespace
}  // namespace quoris::server::client_memory_test

// The writes that Redis runs on a full node, and that may add data.
#include <catch2/catch.hpp>
#include <string>

#include "base/units.h"
#include "server/storage/storage.h"
#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::full_node_test {
namespace {

constexpr int kEntries = 9000;
constexpr int kJobs = 200;

// Its margin above the data limit has room for about 6,000 pending entries.
struct FullNode {
  FullNode() {
    node.give_flag("memory-limit", "35mb");
    REQUIRE(node.set("maxmemory", "0"));
    for (int i = 1; i <= kEntries; ++i) client.ask({"XADD", "jobs", std::to_string(i), "f", "v"});
    client.ask({"XGROUP", "CREATE", "jobs", "lazy", "0"});
    client.ask({"XGROUP", "CREATE", "jobs", "busy", "0"});
    client.ask({"SET", "session", "v", "EX", "1000"});
    client.ask({"HSET", "hash", "new", "v", "old", "v"});
    client.ask({"HEXPIRE", "hash", "1000", "FIELDS", "1", "old"});
    for (int i = 0; i < kJobs; ++i) client.ask({"RPUSH", "queue", std::string(1000, 'j')});
    const std::string value(50'000, 'x');
    for (int i = 0; client.ask({"SET", std::to_string(i), value}) == "+OK\r\n"; ++i) {
      REQUIRE(i < 1000);
    }
  }

  std::string read(std::string_view group, std::string_view consumer = "worker") {
    return client.ask({"XREADGROUP", "GROUP", group, consumer, "STREAMS", "jobs", ">"});
  }

  void use_up_margin() {
    for (int reads = 0; !read("lazy").starts_with("-OOM"); ++reads) REQUIRE(reads < 100);
  }

  [[nodiscard]] uint64_t excess() {
    Storage& storage = node.node().storage();
    return net_growth(storage.data_memory(), storage.budget().growth_limit(Growth::consumer));
  }

  TestNode node;
  TestClient client = node.connect();
};

}  // namespace

TEST_CASE("full node: pending entries stop growing, and consumers still drain the stream",
          "[budget]") {
  fails_with("memory: a write grows on a full node without asking");
  FullNode full;
  full.use_up_margin();
  CHECK(full.client.ask({"XCLAIM", "jobs", "lazy", "worker", "0", "9000", "FORCE"})
            .starts_with("-OOM"));
  CHECK(full.client.ask({"XAUTOCLAIM", "jobs", "lazy", "heir", "0", "0"}).starts_with("*3"));
  for (int id = 1; id <= kEntries; ++id) {
    if (id % 100 == 1) REQUIRE(full.read("busy").starts_with("*1\r\n*2\r\n$4\r\njobs\r\n*100\r\n"));
    REQUIRE(full.client.ask({"XACK", "jobs", "busy", std::to_string(id)}) == ":1\r\n");
  }
  for (int i = 0; !full.read("lazy", std::to_string(i)).starts_with("-OOM"); ++i) REQUIRE(i < 100);
  CHECK(full.excess() < 1000);
}

TEST_CASE("full node: workers move jobs, unless maxmemory is set", "[budget]") {
  FullNode full;
  TestClient& client = full.client;
  full.use_up_margin();
  const char* const script = "return redis.call('LMOVE', 'queue', 'taken', 'LEFT', 'LEFT')";
  CHECK(client.ask({"EVAL", script, "0"}).starts_with("$1000"));
  CHECK(client.ask({"LMOVE", "queue", "taken", "LEFT", "RIGHT"}).starts_with("$1000"));
  CHECK(client.ask({"BLMOVE", "queue", "taken", "LEFT", "RIGHT", "1"}).starts_with("$1000"));
  CHECK(client.ask({"RPOPLPUSH", "queue", "taken"}).starts_with("$1000"));
  CHECK(client.ask({"BRPOPLPUSH", "queue", "taken", "1"}).starts_with("$1000"));
  CHECK(client.ask({"RPUSH", "queue", "job"}).starts_with("-OOM"));

  REQUIRE(full.node.set("maxmemory", "1mb"));
  CHECK(client.ask({"RPOPLPUSH", "queue", "taken"}).starts_with("-OOM command not allowed"));
}

TEST_CASE("full node: moves into ever new lists stop at the limit for consumers", "[budget]") {
  FullNode full;
  const auto move = [&full](int number) {
    return full.client.ask({"RPOPLPUSH", "queue", fmt::format("{:03000}", number)});
  };
  full.use_up_margin();
  for (int i = 0; !move(i).starts_with("-OOM"); ++i) REQUIRE(i < kJobs);
  CHECK(full.excess() < 4000);
}

TEST_CASE("full node: a first TTL needs the margin, and what adds nothing always runs",
          "[budget]") {
  FullNode full;
  TestClient& client = full.client;
  CHECK(client.ask({"EXPIRE", "0", "1000"}) == ":1\r\n");
  full.use_up_margin();
  CHECK(full.read("busy").starts_with("*1"));
  CHECK(client.ask({"EXPIRE", "1", "1000"}).starts_with("-OOM"));
  CHECK(client.ask({"GETEX", "1", "EX", "1000"}).starts_with("-OOM"));
  CHECK(client.ask({"HEXPIRE", "hash", "1000", "FIELDS", "1", "new"}).starts_with("-OOM"));
  CHECK(client.ask({"RENAME", "1", "a longer name"}).starts_with("-OOM"));
  CHECK(client.ask({"TTL", "1"}) == ":-1\r\n");

  const char* const script = "redis.call('DEL', 'session') redis.call('EXPIRE', '1', 1000)";
  CHECK(client.ask({"EVAL", script, "0"}).find("OOM") != std::string::npos);
  CHECK(client.ask({"EXPIRE", "session", "2000"}) == ":1\r\n");
  CHECK(client.ask({"HEXPIRE", "hash", "2000", "FIELDS", "1", "old"}) == "*1\r\n:1\r\n");
  CHECK(client.ask({"RENAME", "session", "short"}) == "+OK\r\n");
  CHECK(client.ask({"EXPIRE", "1", "0"}) == ":1\r\n");
  CHECK(client.ask({"EXPIRE", "2", "1000"}) == ":1\r\n");
}

}  // namespace quoris::server::full_node_test

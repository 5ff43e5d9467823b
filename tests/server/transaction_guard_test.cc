#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::transaction_guard_test {
namespace {

constexpr std::string_view kAborted =
    "-EXECABORT Transaction discarded because of: OOM the command needs more memory than this node "
    "has available\r\n";
constexpr std::string_view kTooLarge = "SETRANGE large 20000000 x";

struct SmallNode final : store::BatchListener {
  SmallNode() {
    REQUIRE(node.set("maxmemory", "16mb"));
    client.ask({"SET", "balance", "100"});
    node.node().storage().outbox().add_listener(*this);
  }

  void on_batch(std::span<const store::Mutation> batch) override { mutations += batch.size(); }

  void on_turn_end() override {}

  std::string exec(const std::vector<std::string_view>& commands) {
    client.ask({"MULTI"});
    for (const std::string_view command : commands) client.send_all(std::string(command) + "\r\n");
    static_cast<void>(client.received());
    return client.ask({"EXEC"});
  }

  bool has_balance(std::string_view number) {
    return client.ask({"INCRBY", "balance", "0"}) == ":" + std::string(number) + "\r\n";
  }

  // Leaves nothing free under `memory-limit`, so the undo log gets its minimum of 4 MiB.
  void exhaust() {
    REQUIRE(node.set("maxmemory", "0"));
    node.give_flag("memory-limit", "64mb");
    node.host().heap_bytes = uint64_t{64} << 20;
  }

  void push_megabytes(int count) {
    for (int i = 0; i < count; ++i) client.ask({"RPUSH", "list", std::string(1 << 20, 'x')});
  }

  TestNode node;
  TestClient client = node.connect();
  size_t mutations = 0;
};

}  // namespace

TEST_CASE("transaction guard: a write without memory undoes everything", "[guard]") {
  fails_with("server: a MULTI without memory keeps its first writes");
  SmallNode small;
  TestClient subscriber = small.node.connect();
  TestClient worker = small.node.connect();
  REQUIRE(small.node.set("notify-keyspace-events", "KA"));
  subscriber.ask({"PSUBSCRIBE", "*"});
  worker.ask({"BLPOP", "jobs", "0"});
  for (const std::string_view refused :
       {kTooLarge, std::string_view("BF.RESERVE large 0.01 70000000"),
        std::string_view("EVAL \"redis.call('SETBIT', 'large', 4e8, 1)\" 0")}) {
    CAPTURE(refused);
    CHECK(small.exec({"DECR balance", "FLUSHDB", "RPUSH jobs a", "PUBLISH news a", "SELECT 1",
                      refused, "INCR other"}) == kAborted);
  }
  CHECK(small.mutations == 0);
  CHECK(subscriber.received().empty());
  CHECK(worker.received().empty());
  CHECK(small.has_balance("100"));

  CHECK(small.exec({"RPUSH jobs a", "PUBLISH news a", "COPY balance copy"}) ==
        "*3\r\n:1\r\n:1\r\n:1\r\n");
  CHECK_THAT(subscriber.received(), Catch::Contains("news"));
  CHECK_THAT(worker.received(), Catch::Contains("jobs"));
}

TEST_CASE("transaction guard: other errors and a refusal that a script catches stop nothing",
          "[guard]") {
  SmallNode small;
  CHECK(small
            .exec({"DECR balance", "LPOP balance",
                   "EVAL \"redis.pcall('SETBIT', 'large', 4e8, 1)\" 0", "DECR balance"})
            .starts_with("*4\r\n:99\r\n-WRONGTYPE"));
  CHECK(small.has_balance("98"));
}

TEST_CASE("transaction guard: a dry run precedes what can't be undone", "[guard]") {
  fails_with("server: an irreversible MULTI has no dry run");
  SmallNode small;
  CHECK(small.exec({"DECR balance", "CLIENT SETNAME a", kTooLarge}) == kAborted);
  CHECK(small.client.ask({"CLIENT", "GETNAME"}) == "$-1\r\n");
  CHECK(small.exec({"DECR balance", "CLIENT SETNAME a", "SELECT 1", "APPEND k v"}) ==
        "*4\r\n:99\r\n+OK\r\n+OK\r\n:1\r\n");
  CHECK(small.mutations == 2);
  CHECK_THAT(small.client.ask({"INFO", "commandstats"}), Catch::Contains("cmdstat_decr:calls=1,"));
  // Once it has begun, it finishes even beyond maxmemory.
  CHECK(small.exec({"CONFIG SET maxmemory 2mb", "SETRANGE k 3000000 x"}) ==
        "*2\r\n+OK\r\n:3000001\r\n");
}

TEST_CASE("transaction guard: a reply that does not fit aborts only if its data would be lost",
          "[guard]") {
  SmallNode small;
  small.client.ask({"SETRANGE", "text", "3000000", "x"});
  small.exhaust();
  CHECK(small.exec({"GET text", "DEL text"}) == kAborted);
  CHECK(small.exec({"DECR balance", "GET text", "DEL text"}) == kAborted);
  CHECK(small.exec({"DECR balance", "SET text new get"}) == kAborted);
  CHECK(small.exec({"DECR balance", "GET text", "DECR balance"}).starts_with("*3\r\n:99\r\n-OOM"));
  CHECK(small.has_balance("98"));
  CHECK(small.client.ask({"STRLEN", "text"}) == ":3000001\r\n");
}

TEST_CASE("transaction guard: copies in the undo log count against memory-limit", "[guard]") {
  SmallNode small;
  small.push_megabytes(8);
  small.exhaust();
  CHECK(small.exec({"LTRIM list 3 -1", "APPEND k v"}) == kAborted);
  CHECK(small.exec({"DEL list", kTooLarge}) == kAborted);
  CHECK(small.client.ask({"LLEN", "list"}) == ":8\r\n");
  SECTION("a plain transaction has no undo log") {
    CHECK(small.exec({"LTRIM list 3 -1", "SET k v EX 9", "GET k"}).starts_with("*3\r\n"));
  }
  SECTION("a deleted value is not copied") {
    CHECK(small.exec({"DEL list", "APPEND k v"}) == "*2\r\n:1\r\n:1\r\n");
  }
  SECTION("a dry run refuses only a command that may copy a large value") {
    CHECK(small.exec({"CLIENT ID", "LTRIM list 6 -1", "APPEND k v"}) == kAborted);
    CHECK(small.exec({"CLIENT ID", "LPUSH list a", "LPOP list"}).starts_with("*3\r\n"));
    CHECK(small.exec({"CLIENT ID", "DEL list", "APPEND k v"}).starts_with("*3\r\n"));
  }
  SECTION("a command that overflows the log commits") {
    CHECK(small.exec({"LTRIM list 6 -1", "APPEND k v"}) == "*2\r\n+OK\r\n:1\r\n");
  }
  SECTION("a refusal after that stops the later writes") {
    CHECK(small.exec({"LTRIM list 6 -1", kTooLarge, "DEL list"}).starts_with("*3\r\n+OK\r\n-OOM"));
    CHECK(small.client.ask({"LLEN", "list"}) == ":2\r\n");
  }
}

}  // namespace quoris::server::transaction_guard_test

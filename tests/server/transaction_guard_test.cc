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

  // Leaves so much free under `memory-limit`. From now on, the heap grows with the store.
  void exhaust(uint64_t free_bytes = 0) {
    node.give_flag("memory-limit", "64mb");
    REQUIRE(node.set("maxmemory", "0"));
    Storage& storage = node.node().storage();
    node.host().heap_bytes = storage.budget().ceiling() - storage.store().memory() - free_bytes;
    node.host().more_heap_bytes = [&storage] { return storage.store().memory(); };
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

TEST_CASE("transaction guard: other errors stop nothing, but a script can't catch a refusal",
          "[guard]") {
  SmallNode small;
  CHECK(small.exec({"DECR balance", "LPOP balance", "DECR balance"})
            .starts_with("*3\r\n:99\r\n-WRONGTYPE"));
  CHECK(small.exec({"DECR balance", "EVAL \"redis.pcall('SETBIT', 'large', 4e8, 1)\" 0"}) ==
        kAborted);
  CHECK(small.has_balance("98"));
}

TEST_CASE("transaction guard: what can't be undone waits for what can abort", "[guard]") {
  fails_with("server: a MULTI runs what can't be undone before it can abort");
  SmallNode small;
  constexpr std::string_view kTooLargeScript = "EVAL \"redis.call('SETBIT', 'large', 4e8, 1)\" 0";
  for (const char* local : {"CLIENT SETNAME a", "CONFIG GET port", "SCRIPT LOAD return"}) {
    CAPTURE(local);
    REQUIRE(small.exec({"DECR balance", local, kTooLarge}) == kAborted);
    REQUIRE(small.exec({"DECR balance", local, kTooLargeScript}) == kAborted);
  }
  REQUIRE(small.client.ask({"CLIENT", "GETNAME"}) == "$-1\r\n");
  CHECK(small.exec({"DECR balance", "CLIENT SETNAME a", "SELECT 1", "CLIENT GETNAME", "APPEND k v",
                    "CLIENT SETNAME b", "EXISTS k"}) ==
        "*7\r\n:99\r\n+OK\r\n+OK\r\n$1\r\na\r\n:1\r\n+OK\r\n:1\r\n");
  CHECK(small.mutations == 2);
  CHECK(small.exec({"CLIENT REPLY OFF", "APPEND k v", "CLIENT REPLY ON", "APPEND k v"}) ==
        "*4\r\n+OK\r\n:3\r\n");
}

TEST_CASE("transaction guard: an abort restores the functions", "[guard]") {
  SmallNode small;
  constexpr std::string_view kLoad =
      R"x(FUNCTION LOAD "#!lua name=a\nredis.register_function('f', function() return 7 end)")x";
  CHECK(small.exec({kLoad, kTooLarge}) == kAborted);
  CHECK(small.client.ask({"FUNCTION", "LIST"}) == "*0\r\n");
  CHECK(small.exec({kLoad, "FCALL f 0"}) == "*2\r\n$1\r\na\r\n:7\r\n");
  CHECK(small.exec({"FUNCTION FLUSH", kTooLarge}) == kAborted);
  CHECK(small.client.ask({"FCALL", "f", "0"}) == ":7\r\n");
}

TEST_CASE("transaction guard: a script whose undo does not fit is undone", "[guard]") {
  fails_with("scripts: a script goes on without its undo log");
  SmallNode small;
  small.client.ask({"HSET", "hash", "a", "1", "large", std::string(1'500'000, 'x')});
  small.push_megabytes(8);
  small.exhaust(1 << 20);
  constexpr std::string_view kScript =
      "redis.call('DECR', 'balance') return redis.pcall(unpack(ARGV))";
  REQUIRE_THAT(small.client.ask({"EVAL", kScript, "0", "HDEL", "hash", "large"}),
               Catch::StartsWith("-OOM") && Catch::Contains("its writes were undone"));
  CHECK(small.has_balance("100"));
  CHECK(small.client.ask({"HLEN", "hash"}) == ":2\r\n");
  // Deleted keys need no further memory.
  CHECK(small.client.ask({"EVAL", kScript, "0", "DEL", "list"}) == ":1\r\n");
}

TEST_CASE("transaction guard: a range that is too large to log aborts", "[guard]") {
  SmallNode small;
  for (const char letter : {'a', 'b', 'c'})
    small.client.ask({"ZADD", "zset", "0", std::string(1 << 20, letter)});
  small.exhaust();
  CHECK(small.exec({"DECR balance", "ZREMRANGEBYRANK zset 0 1", "INCR other"}) == kAborted);
  CHECK(small.has_balance("100"));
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

TEST_CASE("transaction guard: deleted and trimmed data is undone without a copy", "[guard]") {
  SmallNode small;
  small.push_megabytes(8);
  for (const char* item : {"a", "b", "c"}) small.client.ask({"RPUSH", "list", item});
  small.exhaust();
  for (const char* removal : {"DEL list", "LTRIM list 9 9", "LTRIM list 1 2", "LTRIM list 1 0"}) {
    CAPTURE(removal);
    CHECK(small.exec({removal, "LPUSH list new", kTooLarge}) == kAborted);
    CHECK(small.client.ask({"LRANGE", "list", "8", "-1"}) ==
          "*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n");
  }
  CHECK(small.exec({"LTRIM list 4 -1", "APPEND k v"}) == "*2\r\n+OK\r\n:1\r\n");
  small.exhaust();
  CHECK(small.exec({"CLIENT ID", "LTRIM list 5 -1", "LPOP list"}).ends_with("+OK\r\n$1\r\nb\r\n"));
}

TEST_CASE("transaction guard: a change whose undo does not fit aborts", "[guard]") {
  fails_with("store: an undo log ignores its guard");
  SmallNode small;
  const std::string large(1'500'000, 'x');
  small.client.ask({"RPUSH", "list", large, "a"});
  small.client.ask({"HSET", "hash", "a", "1", "large", large});
  small.client.ask({"ZADD", "zset", "0", "a", "1", large, "2", "b"});
  small.client.ask({"XADD", "stream", "1", "large", large});
  small.client.ask({"JSON.SET", "json", "$", R"([1,")" + large + R"(",2])"});
  const auto state = [&small] {
    return small.exec({"GET balance", "LPOS list a", "HLEN hash", "HSTRLEN hash large",
                       "ZCARD zset", "XLEN stream", "JSON.TYPE json $[*]"});
  };
  const std::string before = state();
  constexpr const char* kRetryingScript = R"lua(EVAL "repeat redis.pcall('XDEL', 'stream', 1) )lua"
                                          R"lua(until redis.pcall('XLEN', 'stream') == 0" 0)lua";
  for (const char* change :
       {"LSET list 0 a", "HSET hash large a", "HDEL hash a large",
        "HPEXPIREAT hash 1 FIELDS 1 large", "ZREMRANGEBYRANK zset 0 1",
        "XADD stream MAXLEN 0 2 a b", "JSON.SET json $[*] null", kRetryingScript}) {
    CAPTURE(change);
    small.exhaust();
    REQUIRE(small.exec({"DECR balance", change, "APPEND k v"}) == kAborted);
    CHECK(small.exec({"CLIENT ID", change, "APPEND k v"}) == kAborted);
    small.exhaust(12 << 20);
    CHECK(small.exec({"DECR balance", change, kTooLarge}) == kAborted);
    REQUIRE(state() == before);
  }
  CHECK(small.exec({"XTRIM stream MAXLEN 0", "APPEND k v"}) == "*2\r\n:1\r\n:1\r\n");
  small.exhaust();
  CHECK(small.exec({"HSET hash a 2", "APPEND k v"}) == "*2\r\n:0\r\n:2\r\n");
  // A transaction of plain writes has no undo log.
  CHECK(small.exec({"HDEL hash large", "SET k v EX 9", "GET k"}).starts_with("*3\r\n:1"));
}

TEST_CASE("transaction guard: a command can't take the memory of later ones", "[guard]") {
  fails_with("memory: a MULTI promises nothing");
  SmallNode small;
  small.exhaust(8 << 20);
  small.client.ask({"MULTI"});
  small.client.ask({"SETRANGE", "first", "5500000", "x"});
  small.client.ask({"SET", "second", std::string(3 << 20, 'x')});
  REQUIRE(small.client.ask({"EXEC"}) == kAborted);
  CHECK(small.exec({"CLIENT ID", "EVAL \"redis.call('SETRANGE', 'first', 5e6, 'x')\" 0",
                    "SETRANGE second 5000000 x"}) == kAborted);
  CHECK(small.client.ask({"EXISTS", "first", "second"}) == ":0\r\n");
  CHECK(small.node.node().storage().budget().promised() == 0);
}

}  // namespace quoris::server::transaction_guard_test

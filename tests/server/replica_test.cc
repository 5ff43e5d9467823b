// REPLICAOF: a node that copies another server. The test is that server, and says what that says.
#include <catch2/catch.hpp>
#include <string>

#include "rdb/module_value.h"
#include "sites/replicaof/replicaof.h"
#include "tests/fails_with.h"
#include "tests/server/replica_source.h"

namespace quoris::server::replica_test {
namespace {

std::string request(std::initializer_list<std::string_view> words) {
  return TestClient::request_of(words);
}

struct Copying {
  Copying() {
    node.edge().outgoing = &source;
    CHECK(client.ask({"REPLICAOF", "source", "6379"}) == "+OK\r\n");
    wait_for_connection();
  }

  void wait_for_connection() {
    const int before = source.connections;
    for (int i = 0; i < 300 && source.connections == before; ++i) node.advance_ms(100);
    REQUIRE(source.connections == before + 1);
  }

  // Up to PSYNC; what the node asked for there.
  std::string greet() {
    source.accept();
    const std::string handshake =
        request({"PING"}) +
        request({"REPLCONF", "quoris", "2", "name", node.node().runtime().node_id(), "revocations",
                 "1", "frames", "1"}) +
        request({"CLUSTER", "COUNTKEYSINSLOT", "0"}) +
        request({"REPLCONF", "listening-port", "6379"}) +
        request({"REPLCONF", "capa", "eof", "capa", "psync2"}) +
        request({"REPLCONF", "version", "9.2.0"});
    const std::string heard = source.heard();
    source.say(node, "+PONG\r\n-ERR what?\r\n-ERR no cluster\r\n+OK\r\n+OK\r\n-ERR what?\r\n");
    CHECK(heard == handshake + request({"HELLO"}));
    source.say(node, hello, 5);
    return source.heard();
  }

  void copy(const std::string& file, size_t part = SIZE_MAX) {
    CHECK(greet() == request({"PSYNC", "?", "-1"}));
    source.say(node, fmt::format("+FULLRESYNC {} 1000\r\n\n\n${}\r\n{}", kId, file.size(), file),
               part);
  }

  std::string info(std::string_view field) {
    const std::string all = client.ask({"INFO", "replication"});
    const size_t at = all.find("\n" + std::string(field) + ":");
    if (at == std::string::npos) return "none";
    const size_t begin = at + field.size() + 2;
    return all.substr(begin, all.find('\r', begin) - begin);
  }

  std::string hello = "-ERR unknown command\r\n";
  Source source;
  TestNode node;
  TestClient client = node.connect();
};

}  // namespace

TEST_CASE("replica: a snapshot replaces what is here, and changes follow", "[replica]") {
  for (const size_t part : {size_t{1}, size_t{7}, SIZE_MAX}) {
    Copying copying;
    copying.copy(dump({{"a", "1"}, {"b", "two"}}), part);
    CHECK(copying.info("master_link_status") == "up");
    copying.source.say(copying.node, request({"SELECT", "0"}) + request({"INCR", "a"}), part);
    CHECK(copying.client.ask({"MGET", "a", "b"}) == "*2\r\n$1\r\n2\r\n$3\r\ntwo\r\n");
    CHECK(copying.info("slave_repl_offset") == std::to_string(1000 + 23 + 21));
    CHECK(copying.client.ask({"SET", "a", "x"}).starts_with("-READONLY"));
    CHECK(copying.client.ask({"EVAL", "return redis.call('SET', 'a', 'x')", "0"})
              .starts_with("-READONLY"));
    CHECK(copying.client.ask({"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
    CHECK(copying.client.ask({"SET", "a", "x"}) == "+OK\r\n");
    copying.node.advance_ms(1000);
    CHECK_FALSE(copying.source.is_connected());
  }
}

TEST_CASE("replica: a snapshot that can't be read leaves what is here", "[replica]") {
  Copying copying;
  copying.copy(dump({{"a", "1"}}));
  copying.source.hang_up();
  copying.wait_for_connection();
  copying.greet();
  // An unknown byte is probably damage in an old format, and an opcode in a new one.
  const bool is_newer = GENERATE(false, true);
  const std::string newer =
      (is_newer ? "VALKEY081\xF2" : "REDIS0010\xE0") + dump({{"b", "2"}}).substr(9);
  copying.source.say(copying.node,
                     fmt::format("+FULLRESYNC {} 1\r\n${}\r\n{}", kId, newer.size(), newer));
  CHECK_THAT(copying.info("master_link_problem"),
             Catch::Contains(is_newer ? "opcode 242 (UPDATE" : "damaged"));
  CHECK(copying.info("master_link_needs_operator") == (is_newer ? "1" : "0"));
  const int connections = copying.source.connections;
  for (int i = 0; i < 200; ++i) copying.node.advance_ms(100);
  CHECK((copying.source.connections == connections) == is_newer);
  CHECK(copying.info("master_full_syncs") == "1");
  CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n1\r\n");
}

TEST_CASE("replica: without a directory, a new history is searched before it loads", "[replica]") {
  Copying copying;
  copying.copy(dump({{"a", "1"}}));
  copying.source.hang_up();
  const auto offer = [&copying](const std::string& file) {
    copying.wait_for_connection();
    copying.greet();
    copying.source.say(copying.node,
                       fmt::format("+FULLRESYNC {} 1\r\n${}\r\n{}", kMark, file.size(), file));
  };
  SECTION("it lacks the keys") {
    offer(GENERATE(dump({}), dump({{"b", "2"}})));
    CHECK(copying.info("master_link_needs_operator") == "1");
    CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n1\r\n");
  }
  SECTION("it has them") {
    for (int transfer = 0; transfer < 2; ++transfer) offer(dump({{"a", "2"}}));
    CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n2\r\n");
  }
}

TEST_CASE("replica: a snapshot without a length ends where its mark stands", "[replica]") {
  for (const size_t part : {size_t{1}, size_t{11}, SIZE_MAX}) {
    Copying copying;
    copying.greet();
    copying.source.say(
        copying.node,
        fmt::format("+FULLRESYNC {} 0\r\n$EOF:{}\r\n{}{}", kId, kMark, dump({{"a", "1"}}), kMark),
        part);
    CHECK(copying.source.heard().find(request({"REPLCONF", "ACK", "0"})) != std::string::npos);
    CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n1\r\n");
  }
}

TEST_CASE("replica: after a lost link it asks for what it missed", "[replica]") {
  Copying copying;
  copying.copy(dump({{"a", "1"}}));
  // The transaction is not whole: it is asked for again.
  copying.source.say(copying.node,
                     request({"INCR", "a"}) + request({"MULTI"}) + request({"INCR", "a"}));
  copying.source.hang_up();
  CHECK(copying.info("master_link_status") == "down");
  copying.wait_for_connection();
  CHECK(copying.greet() == request({"PSYNC", kId, "1022"}));
  copying.source.say(copying.node, "+CONTINUE\r\n" + request({"MULTI"}) + request({"INCR", "a"}) +
                                       request({"INCR", "a"}) + request({"EXEC"}));
  CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n4\r\n");
  CHECK(copying.info("master_full_syncs") == "1");
}

TEST_CASE("replica: a partial sync learns the source's version", "[replica]") {
  const std::string_view server = GENERATE("redis", "valkey");
  Copying copying;
  copying.copy(dump({}));
  copying.source.hang_up();
  copying.wait_for_connection();
  copying.hello = request({"server", server, "version", "8.2.1", "availability_zone", ""});
  CHECK(copying.greet() == request({"PSYNC", kId, "1001"}));
  copying.source.say(copying.node, "+CONTINUE\r\n" + request({"JSON.SET", "doc", "$", "[1]"}) +
                                       request({"JSON.DEL", "doc", "$[0]"}));
  CHECK(copying.client.ask({"EXISTS", "doc"}) == (server == "redis" ? ":0\r\n" : ":1\r\n"));
}

TEST_CASE("replica: a JSON filter of an older RedisJSON is followed, or reported", "[replica]") {
  const auto [version, is_older] = GENERATE(table<int, bool>(
      {{2'06'20, true}, {2'08'17, true}, {2'08'18, false}, {8'02'10, true}, {8'08'00, false}}));
  Copying copying;
  copying.hello = fmt::format(
      "*6\r\n+server\r\n+redis\r\n+version\r\n+7.4.0\r\n+modules\r\n"
      "*1\r\n*4\r\n+name\r\n+ReJSON\r\n+ver\r\n:{}\r\n",
      version);
  copying.copy(dump({}));
  copying.source.say(copying.node, request({"JSON.SET", "doc", "$", R"({"n":2,"a":[[1,2],3]})"}) +
                                       request({"JSON.DEL", "doc", "$.a[?(@==3)]"}) +
                                       request({"JSON.NUMINCRBY", "doc", "$.n[?(@>0)]", "-1"}));
  CHECK(copying.client.ask({"JSON.GET", "doc"}).ends_with("{\"n\":1,\"a\":[[1,2]]}\r\n"));
  CHECK(copying.client.ask({"JSON.GET", "doc", "$.n[?(@>0)]"}) == "$2\r\n[]\r\n");
  CHECK(copying.info("master_not_taken") == "0");
  copying.source.say(copying.node,
                     request({"JSON.MSET", "doc", "$.n", "5", "doc", "$.a[?(@[*]==1)]", "0"}));
  CHECK(copying.client.ask({"JSON.GET", "doc"}).ends_with("{\"n\":5,\"a\":[0]}\r\n"));
  CHECK(copying.info("master_not_taken") == (is_older ? "1" : "0"));
  CHECK(copying.client.ask({"REPLICAOF", "NO", "ONE"}).starts_with('-') == is_older);
}

TEST_CASE("replica: readers get LOADING until a full copy is complete", "[replica]") {
  Copying copying;
  copying.greet();
  const std::string file = dump({{"a", "1"}, {"b", "2"}});
  const size_t part = file.size() - 12;
  copying.source.say(copying.node, fmt::format("+FULLRESYNC {} 1\r\n${}\r\n{}", kId, file.size(),
                                               file.substr(0, part)));
  CHECK(copying.client.ask({"GET", "b"}).starts_with("-LOADING"));
  CHECK(copying.info("slave_priority") == "0");
  CHECK(copying.client.ask({"REPLICAOF", "NO", "ONE"}).starts_with("-LOADING"));
  CHECK(copying.client.ask({"REPLICAOF", "NO", "ONE", "NOW"}).starts_with("-ERR wrong number"));
  copying.source.say(copying.node, file.substr(part));
  CHECK(copying.client.ask({"GET", "b"}) == "$1\r\n2\r\n");
}

TEST_CASE("replica: an export waits until a full copy is complete", "[replica]") {
  Copying copying;
  copying.greet();
  const std::string file = dump({{"first", "1"}, {"second", "2"}});
  const size_t part = file.size() - 12;
  copying.source.say(copying.node, fmt::format("+FULLRESYNC {} 1\r\n${}\r\n{}", kId, file.size(),
                                               file.substr(0, part)));
  copying.client.ask({"REPLCONF", "capa", "eof"});
  copying.client.ask({"SYNC"});
  copying.node.advance_ms(500);
  CHECK(copying.client.received().empty());
  copying.source.say(copying.node, file.substr(part));
  copying.node.advance_ms(500);
  CHECK(copying.client.received().find("second") != std::string::npos);
}

TEST_CASE("replica: the stream begins in the database that the snapshot names", "[replica]") {
  Copying copying;
  copying.copy(dump({}, "\xFA\x0Erepl-stream-db\xC0\x03"));
  copying.source.say(copying.node, request({"SET", "a", "1"}));
  CHECK(copying.client.ask({"DBSIZE"}) == ":0\r\n");
  CHECK(copying.client.ask({"SELECT", "3"}) == "+OK\r\n");
  CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n1\r\n");
}

TEST_CASE("replica: a node of a Redis Cluster is refused as the source", "[replica]") {
  Copying copying;
  copying.source.accept();
  copying.source.say(copying.node, "+PONG\r\n-ERR\r\n:12539\r\n");
  CHECK_FALSE(copying.source.is_connected());
  CHECK(copying.info("master_link_problem").find("Redis Cluster") != std::string::npos);
}

TEST_CASE("replica: the source says when a key expires", "[replica]") {
  Copying copying;
  copying.copy(dump({}));
  copying.source.say(copying.node, request({"SET", "session", "x", "PXAT", "1"}));
  copying.node.advance_ms(5000);
  CHECK(copying.client.ask({"GET", "session"}) == "$-1\r\n");  // hidden, and still there
  copying.source.say(copying.node, request({"PERSIST", "session"}));
  CHECK(copying.client.ask({"GET", "session"}) == "$1\r\nx\r\n");
}

TEST_CASE("replica: what it says of other things than data is not done", "[replica]") {
  Copying copying;
  copying.copy(dump({}));
  copying.source.say(copying.node, request({"CONFIG", "SET", "maxmemory", "1"}) +
                                       request({"SHUTDOWN"}) + request({"NOCOMMAND", "k"}) +
                                       request({"SET", "k"}) + request({"SELECT", "99"}) +
                                       request({"SET", "far", "x"}));
  CHECK(copying.node.edge().stopped_with == -1);
  CHECK(copying.client.ask({"CONFIG", "GET", "maxmemory"}).ends_with("$1\r\n0\r\n"));
  CHECK(copying.info("master_not_taken") == "5");
  CHECK(copying.client.ask({"DBSIZE"}) == ":0\r\n");
}

TEST_CASE("replica: damage ends the link, and it is tried again ever more slowly", "[replica]") {
  std::string torn = dump({{"a", "1"}});
  torn[12] = '\xFF';
  for (const std::string& said :
       {std::string("HTTP/1.1 400 Bad Request\r\n"), fmt::format("+FULLRESYNC {} x\r\n", kId),
        fmt::format("+FULLRESYNC {} 1\r\n$-5\r\n", kId), std::string(10'000, 'x'),
        fmt::format("+FULLRESYNC {} 1\r\n${}\r\n{}", kId, torn.size(), torn)}) {
    CAPTURE(said.substr(0, 80));
    Copying copying;
    copying.greet();
    copying.source.say(copying.node, said);
    CHECK_FALSE(copying.source.is_connected());
    CHECK(copying.info("master_link_status") == "down");
    CHECK(copying.info("master_link_problem").size() > 10);
  }
  Copying copying;
  for (int i = 0; i < 8; ++i) {
    copying.source.hang_up();
    copying.wait_for_connection();
  }
  copying.source.hang_up();
  const int before = copying.source.connections;
  copying.node.advance_ms(5000);
  CHECK(copying.source.connections == before);
}

TEST_CASE("replica: a stream that is no stream ends the link", "[replica]") {
  Copying copying;
  copying.copy(dump({}));
  copying.source.say(copying.node, "*3\r\n$3\r\nSET\r\n:5\r\n");
  CHECK_FALSE(copying.source.is_connected());
  CHECK(copying.info("master_link_problem").find("damaged") != std::string::npos);
}

TEST_CASE("replica: a large value continues in order after a refused part", "[replica]") {
  fails_with("server: a part of a large value overtakes a refused one");
  Copying copying;
  copying.node.set("maxmemory", "10mb");
  // Memory is full until a part has been refused, and so has room for the next one.
  copying.node.host().more_heap_bytes = [&node = copying.node.node()] {
    const bool is_full =
        node.storage().store().memory() > kMiB && node.runtime().stats().errors == 0;
    return is_full ? 100 * kMiB : 0;
  };
  copying.copy(dump({}, large_list('l', 400)));
  for (int turn = 0; turn < 200; ++turn) copying.node.advance_ms(5);
  copying.node.host().more_heap_bytes = nullptr;
  CHECK(copying.client.ask({"INFO", "errorstats"}).find("OOM") != std::string::npos);
  CHECK(copying.source.connections == 1);
  REQUIRE(copying.client.ask({"LLEN", "l"}) == ":400\r\n");
  for (int i = 0; i < 400; i += 19) {
    const std::string index = std::to_string(i);
    CHECK(copying.client.ask({"LINDEX", "l", index}).starts_with("$10000\r\n" + index + "."));
  }
}

TEST_CASE("replica: only a module that has data stops a promotion", "[replica]") {
  const uint64_t indexes = GENERATE(0U, 1U);
  std::string record = "\xF7";
  rdb::append_length(record, rdb::encode_module_id("ft_index0", 0));
  rdb::ModuleWriter writer(record);
  writer.write_unsigned(1);  // before the keys
  writer.write_unsigned(indexes);
  writer.write_end();
  Copying copying;
  copying.copy(dump({{"k", "v"}}, record));
  CHECK_THAT(copying.client.ask({"REPLICAOF", "NO", "ONE"}),
             Catch::Contains(indexes == 0 ? "+OK" : "a module's data"));
}

TEST_CASE("replica: the link ignores the limits for clients", "[replica]") {
  Copying copying;
  for (const char* limit : {"proto-max-bulk-len", "client-query-buffer-limit"})
    REQUIRE(copying.node.set(limit, "1mb"));
  REQUIRE(copying.node.set("maxmemory", "100mb"));
  copying.copy(dump({}));
  copying.node.host().heap_bytes = 110 * kMiB;
  copying.source.say(copying.node, request({"SET", "a", std::string(2'000'000, 'x')}) +
                                       request({"APPEND", "a", "y"}));
  CHECK(copying.client.ask({"STRLEN", "a"}) == ":2000001\r\n");
  CHECK(copying.client.ask({"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  CHECK(copying.client.ask({"SET", "b", "1"}).starts_with("-OOM"));
}

TEST_CASE("replica: the link pauses before memory-limit", "[replica]") {
  Copying copying;
  copying.node.give_flag("memory-limit", "256mb");
  REQUIRE(copying.node.set("maxmemory", GENERATE("0", "192mb")));
  copying.copy(dump({}));
  copying.node.advance_ms(200);
  for (const uint64_t megabytes : {220U, 228U}) {
    copying.node.host().heap_bytes = megabytes * kMiB;
    copying.source.say(copying.node, request({"INCR", "a"}));
    CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n1\r\n");
  }
  CHECK(copying.client.ask({"INFO", "conditions"}).find("standby-memory-full") !=
        std::string::npos);
}

TEST_CASE("replica: what the node can't take for a while waits, and is not lost", "[replica]") {
  Copying copying;
  copying.copy(dump({}));
  copying.node.host().heap_bytes = 1000;
  copying.node.set("maxmemory", "10");
  copying.source.say(copying.node, request({"SET", "a", "1"}) + request({"INCR", "a"}));
  CHECK(copying.info("master_link_problem").starts_with("OOM"));
  CHECK(copying.client.ask({"DBSIZE"}) == ":0\r\n");
  copying.node.set("maxmemory", "0");
  copying.node.advance_ms(3000);
  CHECK(copying.client.ask({"GET", "a"}) == "$1\r\n2\r\n");
  CHECK(copying.info("master_link_problem").empty());
}

}  // namespace quoris::server::replica_test

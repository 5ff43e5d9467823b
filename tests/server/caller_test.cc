#include "server/runtime/caller.h"

#include <catch2/catch.hpp>

#include "server/exec/watching.h"
#include "tests/server/durable_machine.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::caller_test {
namespace {

// A client of another node, whose requests run here without a session.
class Forwarded {
 public:
  explicit Forwarded(Node& node) : node_(node) {}

  std::string ask(std::initializer_list<std::string_view> words) {
    const std::vector<std::string_view> arguments(words);
    return reply_of([&](resp::ReplyWriter& reply) {
      node_.exec().dispatcher().run_for(caller, *node_.runtime().commands().find_request(arguments),
                                        arguments, reply);
    });
  }

  void queue(std::initializer_list<std::string_view> words) {
    const std::vector<std::string_view> arguments(words);
    const command::Command& command = *node_.runtime().commands().find_request(arguments);
    transaction.add(command, arguments, command.spec->flags);
  }

  void watch(std::string_view key) {
    const store::HashedKey hashed = node_.storage().store().db(caller.db).hashed(key);
    watched.add(caller.db, hashed, version_now(node_.exec(), caller.db, hashed));
  }

  std::string exec() {
    return reply_of([&](resp::ReplyWriter& reply) {
      node_.exec().dispatcher().run_for(caller, transaction, watched, reply);
    });
  }

  ForwardedCaller caller{"10.0.0.9:1234", "far"};
  Transaction transaction;
  WatchedKeys watched;

 private:
  template <class Run>
  std::string reply_of(const Run& run) {
    ByteChain bytes;
    resp::ReplyWriter reply(bytes, caller.protocol);
    node_.exec().dispatcher().begin_batch();
    run(reply);
    std::string text;
    bytes.copy_to(text);
    return text;
  }

  Node& node_;
};

TEST_CASE("caller: a forwarded command runs in the caller's database and protocol", "[caller]") {
  TestNode node;
  TestClient client = node.connect();
  Forwarded far(node.node());
  far.caller.db = DbIndex{3};
  far.caller.protocol = resp::Protocol::resp3;
  CHECK(far.ask({"SET", "k", "v"}) == "+OK\r\n");
  CHECK(far.ask({"GET", "absent"}) == "_\r\n");
  CHECK(client.ask({"GET", "k"}) == "$-1\r\n");
  client.ask({"SELECT", "3"});
  CHECK(client.ask({"GET", "k"}) == "$1\r\nv\r\n");
}

TEST_CASE("caller: a forwarded command counts, and shows where its client is", "[caller]") {
  TestNode node;
  TestClient client = node.connect();
  TestClient monitor = node.connect();
  REQUIRE(node.set("slowlog-log-slower-than", "0"));
  monitor.ask({"MONITOR"});
  Forwarded far(node.node());
  far.ask({"SET", "k", "text"});
  CHECK(far.ask({"INCR", "k"}) == "-ERR value is not an integer or out of range\r\n");
  node.turn();
  CHECK(monitor.received().find("[0 10.0.0.9:1234] \"INCR\" \"k\"\r\n") != std::string::npos);
  const std::string slow = client.ask({"SLOWLOG", "GET", "1"});
  CHECK(slow.find("10.0.0.9:1234\r\n$3\r\nfar\r\n") != std::string::npos);
  CHECK(client.ask({"INFO", "commandstats"}).find("cmdstat_incr:calls=1,") != std::string::npos);
  CHECK(client.ask({"INFO", "errorstats"}).find("errorstat_ERR:count=1") != std::string::npos);
}

TEST_CASE("caller: a forwarded command passes the gates of the data", "[caller]") {
  TestNode node;
  Forwarded far(node.node());
  far.ask({"SET", "k", "1"});
  REQUIRE(node.set("maxmemory", "1"));
  CHECK(far.ask({"SET", "k", "2"}).starts_with("-OOM "));
  CHECK(far.ask({"GET", "k"}) == "$1\r\n1\r\n");
  far.queue({"SET", "k", "2"});
  CHECK(far.exec().starts_with("-EXECABORT Transaction discarded because of: OOM "));
}

TEST_CASE("caller: a forwarded push serves those who wait here, a forwarded pop does not wait",
          "[caller]") {
  TestNode node;
  TestClient client = node.connect();
  Forwarded far(node.node());
  CHECK(far.ask({"BLPOP", "list", "0"}) == "*-1\r\n");
  CHECK(client.ask({"BLPOP", "list", "0"}).empty());
  CHECK(far.ask({"RPUSH", "list", "x"}) == ":1\r\n");
  node.turn();
  CHECK(client.received() == "*2\r\n$4\r\nlist\r\n$1\r\nx\r\n");
}

TEST_CASE("caller: a forwarded transaction runs as one, unless what it watches has changed",
          "[caller]") {
  TestNode node;
  TestClient client = node.connect();
  Forwarded far(node.node());
  far.watch("k");
  far.queue({"SET", "k", "a"});
  far.queue({"INCR", "k"});
  far.queue({"GET", "k"});
  CHECK(far.exec() == "*3\r\n+OK\r\n-ERR value is not an integer or out of range\r\n$1\r\na\r\n");
  CHECK_FALSE(far.caller.in_exec());
  CHECK(far.exec() == "*-1\r\n");
  CHECK(client.ask({"INFO", "commandstats"}).find("cmdstat_incr:calls=1,") != std::string::npos);
}

TEST_CASE("caller: a forwarded command tells how far the log must be before its reply leaves",
          "[caller]") {
  DurableMachine machine;
  machine.set("appendfsync", "always");
  REQUIRE(machine.start());
  Forwarded far(machine.node());
  far.ask({"GET", "k"});
  CHECK(far.caller.take_awaited() == Caller::Position{0});
  far.watch("k");
  far.ask({"SET", "k", "1"});
  CHECK(far.caller.take_awaited() == Durability::kThisTurn);
  far.ask({"GET", "k"});
  CHECK(far.caller.take_awaited() == Durability::kThisTurn);
  // The reply says only that the key has changed: it waits for that change.
  CHECK(far.exec() == "*-1\r\n");
  CHECK(far.caller.take_awaited() == Durability::kThisTurn);
  machine.node().storage().outbox().end_turn();
  const Caller::Position end = machine.node().storage().durability().end_of_turn();
  far.ask({"GET", "k"});
  CHECK(far.caller.take_awaited() == end);
  machine.advance_ms(500);
  far.ask({"GET", "k"});
  CHECK(far.caller.take_awaited() == Caller::Position{0});
}

}  // namespace
}  // namespace quoris::server::caller_test

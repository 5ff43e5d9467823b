#include "routing/tracing/trace.h"

#include <catch2/catch.hpp>

#include "routing/tracing/tracer.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::trace_test {
namespace {

std::string name_of(NodeNumber node) { return "n" + std::to_string(raw(node)); }

constexpr NodeNumber kAsker{1};
constexpr NodeNumber kPrimary{2};

using Lines = std::vector<std::string>;

TEST_CASE("trace: a node's own steps stand in their order", "[server][trace]") {
  CHECK(lines_of({{.event = TraceEvent::arrived, .at_us = 0},
                  {.event = TraceEvent::began, .at_us = 12},
                  {.event = TraceEvent::ended, .at_us = 13},
                  {.event = TraceEvent::answered, .at_us = 20}}) ==
        Lines{"MICROSECONDS  WHAT", "           0  request received",
              "          12  execution started", "          13  execution finished",
              "          20  reply sent"});
}

TEST_CASE("trace: the way to another node is half of what neither has seen", "[server][trace]") {
  const TracePart part{.partition = PartitionIndex{17},
                       .to = kPrimary,
                       .sent_us = 10,
                       .back_us = 410,
                       .steps = {{.event = TraceEvent::arrived, .node = kPrimary, .at_us = 0},
                                 {.event = TraceEvent::copied, .node = kAsker, .at_us = 150},
                                 {.event = TraceEvent::answered, .node = kPrimary, .at_us = 200},
                                 {.event = static_cast<TraceEvent>(99), .node = kPrimary}}};
  CHECK(lines_of({part}, kAsker, &name_of, 0) ==
        Lines{"MICROSECONDS  NODE  WHAT", "           0  n1    request received",
              "          10  n1    forwarded to n2, the primary of partition 17",
              "         110  n2    request received", "         260  n1    replica acknowledged",
              "         310  n2    reply sent", "         410  n1    reply received"});
}

TEST_CASE("trace: of many parts the slowest are shown", "[server][trace]") {
  std::vector<TracePart> parts;
  for (uint16_t i = 0; i < 64; ++i) {
    parts.push_back({.partition = PartitionIndex{i},
                     .to = kPrimary,
                     .sent_us = 1,
                     .back_us = 100 + uint64_t{i} * 37 % 64,
                     .steps = {}});
  }
  const Lines lines = lines_of(std::move(parts), kAsker, &name_of, 0);
  CHECK(lines.size() == 1 + 2 + 3 * 2);
  CHECK(lines[2] == "           0  n1    64 requests are sent, the slowest 3 are shown");
  CHECK(lines.back() == "         163  n1    reply received");
}

TEST_CASE("trace: what is sent nowhere was answered where it came", "[server][trace]") {
  CHECK(lines_of({}, kAsker, &name_of, 15) == Lines{"MICROSECONDS  NODE  WHAT",
                                                    "           0  n1    request received",
                                                    "          15  n1    answered by this node"});
}

TEST_CASE("trace: its number travels behind the request, which stays as it was",
          "[server][trace]") {
  const std::vector<std::string_view> sent = {"SET", "key", "value"};
  RemoteRequestWriter writer(RemoteRequestKind::command, ForwardedCaller("client", "name"));
  writer.words(sent);
  std::string bytes = writer.take();
  CHECK(RemoteRequestReader(bytes).trace() == 0);
  add_trace(bytes, 77);
  RemoteRequestReader reader(bytes);
  CHECK(reader.trace() == 77);
  CHECK(reader.name() == "name");
  std::vector<std::string_view> words;
  reader.words(words);
  CHECK(words == sent);
  CHECK(reader.is_good());
  CHECK(reader.at_end());
  CHECK_FALSE(RemoteRequestReader(std::string_view(bytes).substr(0, 9)).is_good());
}

TEST_CASE("TRACE alone: the reply, then the lines", "[server][trace]") {
  TestNode node;
  TestClient client = node.connect();
  const std::string set = client.ask({"TRACE", "SET", "k", "v"});
  CHECK(set.starts_with("*2\r\n+OK\r\n*5\r\n+MICROSECONDS  WHAT\r\n"));
  CHECK(set.ends_with("  reply sent\r\n"));
  CHECK(client.ask({"TRACE", "get", "k"}).starts_with("*2\r\n$1\r\nv\r\n*5\r\n"));
  CHECK(client.ask({"TRACE", "INCR", "k"}).starts_with("*2\r\n-ERR value is not an integer"));
  CHECK(client.ask({"TRACE", "GET"}).starts_with("*2\r\n-ERR wrong number of arguments"));
  CHECK(client.ask({"GET", "k"}) == "$1\r\nv\r\n");
  CHECK(node.node().modules().tracer.runs().empty());
}

TEST_CASE("TRACE: runs nothing that isn't on keys, may wait, or is queued", "[server][trace]") {
  TestNode node;
  TestClient client = node.connect();
  for (const std::string_view word : {"PING", "MULTI", "TRACE", "CONSISTENCY", "QUIT"}) {
    CHECK(client.ask({"TRACE", word, "x"}) ==
          "-ERR TRACE needs a command that accesses keys, but '" + std::string(word) +
              "' does not\r\n");
  }
  CHECK(client.ask({"TRACE", "BLPOP", "k", "0"}) == "-ERR TRACE can't run blocking commands\r\n");
  CHECK(client.ask({"EVAL", "return redis.call('TRACE', 'GET', 'k')", "0"}).starts_with("-ERR "));
  CHECK(client.ask({"MULTI"}) == "+OK\r\n");
  CHECK(client.ask({"TRACE", "GET", "k"}) == "-ERR Command not allowed inside a transaction\r\n");
}

// The reply leaves before the lines.
std::string trace(ThreeMembers& members, size_t asked,
                  std::initializer_list<std::string_view> words) {
  DurableMachine::Client client = members.machine(asked).connect();
  members.machine(asked).send(client, words);
  static_cast<void>(
      members.run_until([&] { return has(client.record->received, "reply received"); }, 5'000));
  std::string reply = client.received();
  client.handler->on_closed();
  members.run(1);
  return reply;
}

TEST_CASE("TRACE on three nodes: tells of the primary, its log and each copy", "[server][trace]") {
  ThreeMembers members;
  for (size_t asked = 0; asked < 3; ++asked) {
    const std::string set = trace(members, asked, {"TRACE", "SET", "foo", "v"});
    CHECK(set.starts_with("*2\r\n+OK\r\n"));
    CHECK(has(set, "the primary of partition"));
    CHECK(has(set, "execution finished"));
    const size_t first = set.find("replica acknowledged");
    REQUIRE(first != std::string::npos);
    CHECK(set.find("replica acknowledged", first + 1) != std::string::npos);
    const std::string get = trace(members, asked, {"TRACE", "GET", "foo"});
    CHECK(get.starts_with("*2\r\n$1\r\nv\r\n"));
    CHECK_FALSE(has(get, "change written"));
    CHECK_FALSE(has(get, "acknowledged"));
  }
  // As without TRACE, each of the three primaries gets one request for all its partitions.
  const std::string size = trace(members, 0, {"TRACE", "DBSIZE"});
  CHECK(has(size, "execution finished"));
  CHECK_FALSE(has(size, "requests are sent"));
}

TEST_CASE("TRACE: a copy that is gone is told of, and nobody waits for long", "[server][trace]") {
  ThreeMembers members;
  members.kill(2);
  members.run(5'000);
  const std::string set = trace(members, 0, {"TRACE", "SET", "foo", "v"});
  CHECK(set.starts_with("*2\r\n+OK\r\n"));
  CHECK(has(set, "replica has not acknowledged yet"));
}

TEST_CASE("HOTKEYS on three nodes: any node tells of all", "[server][hotkeys]") {
  ThreeMembers members;
  for (int i = 0; i < 30; ++i) {
    for (const std::string_view key : {"a", "b", "c", "d", "e", "f"}) {
      members.ask(static_cast<size_t>(i % 3), {"SET", key, "v"});
    }
  }
  for (size_t asked = 0; asked < 3; ++asked) {
    const std::string all = members.ask(asked, {"HOTKEYS"});
    CHECK(all.starts_with("*7\r\n"));
    for (const std::string_view key : {"\"a\"", "\"b\"", "\"c\"", "\"f\""}) CHECK(has(all, key));
  }
  members.kill(2);
  CHECK(has(members.ask(0, {"HOTKEYS"}), "+no answer from "));
}

}  // namespace
}  // namespace quoris::server::trace_test

// A write whose reply does not fit into memory changes nothing.
#include <catch2/catch.hpp>
#include <string>

#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::dropped_reply_test {
namespace {

struct FullNode {
  // Sends an inline command.
  std::string ask(std::string_view line) {
    client.send_all(std::string(line) + "\r\n");
    return client.received();
  }

  void fill() {
    node.give_flag("memory-limit", "64mb");
    REQUIRE(node.set("maxmemory", "0"));
    node.host().heap_bytes = node.node().storage().budget().ceiling();
  }

  void check_refused(std::string_view line) {
    CAPTURE(line);
    const uint64_t changes = node.node().runtime().stats().keyspace.changes;
    CHECK(ask(line).substr(0, 4) == "-OOM");
    CHECK(node.node().runtime().stats().keyspace.changes == changes);
  }

  const std::string large = std::string(3'000'000, 'x');
  TestNode node;
  TestClient client = node.connect();
};

}  // namespace

TEST_CASE("dropped reply: a pop keeps its elements", "[memory]") {
  fails_with("memory: a pop removes members before its reply is complete");
  FullNode full;
  full.client.ask({"RPUSH", "list", full.large});
  full.client.ask({"SADD", "set", full.large});
  full.client.ask({"ZADD", "zset", "1", full.large});
  full.client.ask({"HSET", "hash", "field", full.large});
  full.client.ask({"SET", "string", full.large});
  full.client.ask({"JSON.SET", "json", "$", "[\"" + full.large + "\"]"});
  full.ask("SADD small 1 2 3 four");
  full.fill();
  for (const char* pop :
       {"LPOP list", "BRPOP list 0", "LMPOP 1 list LEFT", "LMOVE list other LEFT LEFT", "SPOP set",
        "SPOP set 1", "ZPOPMIN zset", "HGETDEL hash FIELDS 1 field",
        "HGETEX hash PXAT 1 FIELDS 1 field", "HGETEX hash EX 9 FIELDS 1 field", "GETDEL string",
        "GETEX string PXAT 1", "JSON.ARRPOP json $"}) {
    full.check_refused(pop);
  }
  CHECK(full.ask("SPOP small").starts_with('$'));
  CHECK(full.ask("SPOP small 2").starts_with("*2\r\n"));
  CHECK(full.ask("SCARD small") == ":1\r\n");
  CHECK(full.ask("SPOP small 2").starts_with("*1\r\n"));
  CHECK(full.ask("EXISTS small") == ":0\r\n");
}

TEST_CASE("dropped reply: a group's read or claim delivers nothing", "[memory]") {
  FullNode full;
  for (const std::string_view key : {"small", "large", "pending"}) {
    full.client.ask({"XADD", key, "1", "field", key == "small" ? "value" : full.large});
    full.client.ask({"XADD", key, "2", "field", "value"});
    full.client.ask({"XGROUP", "CREATE", key, "g", "0"});
  }
  full.ask("XREADGROUP GROUP g ann STREAMS pending >");
  full.fill();
  for (const char* read :
       {"XREADGROUP GROUP g ann NOACK STREAMS large >", "XREADGROUP GROUP g ann STREAMS large >",
        "XREADGROUP GROUP g ann NOACK STREAMS small large > >",
        "XREADGROUP GROUP g ann STREAMS pending 0", "XCLAIM pending g bob 0 1",
        "XCLAIM pending g bob 0 2 1", "XAUTOCLAIM pending g bob 0 0"}) {
    full.check_refused(read);
  }
  const std::string twice = full.ask("XREADGROUP GROUP g ann COUNT 1 STREAMS small small > >");
  CHECK(twice.contains("1-0"));
  CHECK(twice.contains("2-0"));
}

}  // namespace quoris::server::dropped_reply_test

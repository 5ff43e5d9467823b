// EXPLAIN on three nodes, and on one that runs alone.
#include "admin/cluster/explainer.h"

#include <catch2/catch.hpp>

#include "tests/server/cluster/members.h"
#include "tests/server/cluster/parsed_reply.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

using resp::Value;
using testing::field;
using testing::parsed;

}  // namespace

TEST_CASE("EXPLAIN alone: slot and version, and the one copy", "[server]") {
  TestNode node;
  TestClient client = node.connect();
  client.ask({"SET", "foo", "v"});
  node.advance_ms(1'500);
  const Value reply = parsed(client.ask({"EXPLAIN", "foo"}));
  CHECK(field(reply, "slot").integer == 12182);
  REQUIRE(field(reply, "replicas").items.size() == 1);
  const Value& replica = field(reply, "replicas").items[0];
  CHECK(field(replica, "role").text == "primary");
  CHECK(field(replica, "in-sync").integer == 1);
  CHECK(field(replica, "version").integer > 0);
  CHECK(field(replica, "age-ms").integer == 1'500);
  const Value none = parsed(client.ask({"EXPLAIN", "absent"}));
  CHECK(field(field(none, "replicas").items[0], "version").kind == Value::Kind::null);
  client.ask({"MULTI"});
  CHECK(client.ask({"EXPLAIN", "foo"}).front() == '-');
}

TEST_CASE("EXPLAIN: every node tells the same of all copies", "[server]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"SET", "foo", "v"}) == "+OK\r\n");
  members.run(100);
  for (const size_t asked : {0, 1, 2}) {
    const Value reply = parsed(members.ask(asked, {"EXPLAIN", "foo"}));
    CHECK(field(reply, "serving").integer == 1);
    const std::vector<Value>& replicas = field(reply, "replicas").items;
    REQUIRE(replicas.size() == 3);
    for (const Value& replica : replicas) {
      CHECK(field(replica, "answered").integer == 1);
      CHECK(field(replica, "in-sync").integer == 1);
      CHECK(field(replica, "lag").integer == 0);
      CHECK(field(replica, "position").integer == field(replicas[0], "position").integer);
      CHECK(field(replica, "version").integer == field(replicas[0], "version").integer);
      CHECK(field(replica, "version").integer > 0);
    }
  }
}

TEST_CASE("EXPLAIN: a node that is gone is shown, and keeps nobody waiting for long", "[server]") {
  ThreeMembers members;
  const int64_t gone = members.number_of(2);
  members.kill(2);
  const uint64_t before = members.now_ms();
  const Value reply = parsed(members.ask(0, {"EXPLAIN", "foo"}));
  CHECK(members.now_ms() - before < 1'000);
  int64_t answered = 0;
  for (const Value& replica : field(reply, "replicas").items) {
    const bool is_gone = field(replica, "number").integer == gone;
    CHECK(field(replica, "answered").integer == (is_gone ? 0 : 1));
    answered += field(replica, "answered").integer;
  }
  CHECK(answered == 2);
}

}  // namespace quoris::server

// Pipelined commands that run at their primaries:
// docs/internals/transactions.md, "Delegated commands".
//
// A pipeline's first command goes directly to its primary. The others go to the sequencer.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "node/node.h"
#include "server/storage/storage.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::delegation_test {
namespace {

constexpr const char* kDecline = "data: a primary declines a delegated command";

server::Storage& storage_of(ScriptedCluster& cluster, Role node) {
  return cluster.world().machine(node).node()->storage();
}

int at_sequencer(ScriptedCluster& cluster, const std::string& field) {
  return cluster.connect(kSequencer).info_field(field);
}

TEST_CASE("delegation: commands of any type share one batch, and nothing is fetched",
          "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  client.expect("HSET x large " + std::string(1'000, 'v'), "1");
  const Hold& lock = cluster.hold<data::LockStep>(kSequencer, {kPrimaryX, kPrimaryY});
  client.send_pipeline({"INCR b", "HSET x f 1", "RPUSH y a b", "RENAME x {x}new", "SADD z m",
                        "LPOP y", "SUNIONSTORE {z}copy z", "MOVE z 1", "HLEN {x}new", "INCR y"});
  CHECK(client.replies() == "1, 1, 2, OK, 1, a, 1, 1, 2, -WRONGTYPE");
  CHECK_FALSE(lock.has_matched);
  CHECK(at_sequencer(cluster, "transaction_batches") == 1);
  CHECK(at_sequencer(cluster, "transaction_borrowed_bytes") == 0);
  cluster.kill({kPrimaryX});
  CHECK(client.ask("EXISTS x {x}new z {z}copy") == "2");
}

TEST_CASE("delegation: nobody sees a command before the whole batch commits", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  Connection& reader = cluster.connect(kPrimaryY);
  const Hold& first = cluster.hold<data::RunStep>(kSequencer, {kPrimaryX});
  client.send_pipeline({"INCR b", "INCR x", "INCR y"});
  reader.send("GET y");
  CHECK_FALSE(reader.has_reply());
  cluster.release(first);
  CHECK(client.replies() == "1, 1, 1");
  CHECK(reader.replies() == "1");
}

TEST_CASE("delegation: a read that has lost its lock runs again", "[sim][stories]") {
  tell("delegation: a read needs no validation", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    Connection& writer = cluster.connect();
    const Hold& first = cluster.hold<data::RunStep>(kSequencer, {kPrimaryX});
    client.send_pipeline({"INCR b", "GET x", "GET y"});
    cluster.with_fault_point("data: a primary drops its locks",
                             [&] { writer.expect("SET y 1", "OK"); });
    writer.expect("SET x 1", "OK");
    cluster.release(first);
    return client.replies() == "1, 1, 1";
  });
}

TEST_CASE("delegation: a command counts once although its vote is lost", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  cluster.hold<data::Answer>(kPrimaryX, {kSequencer});
  client.send_pipeline({"INCR b", "INCR x", "INCR y"});
  if (GENERATE(true, false)) {
    cluster.kill({kPrimaryX});
  } else {
    cluster.set_primary("x", kReplica1);
  }
  CHECK(client.replies() == "1, 1, 1");
  CHECK(client.ask("MGET x y") == "1 1");
  CHECK(cluster.connect(kPrimaryY).info_field("rdb_changes_since_last_save") == 1);
}

TEST_CASE("delegation: a retry at the next sequencer gets the committed reply", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  const Hold& replies = cluster.hold<data::Answer>(kSequencer, {kCoordinator});
  client.send_pipeline({"INCR y", "INCR x", "INCR y"});
  cluster.await(replies);
  cluster.kill({kSequencer});
  CHECK(client.replies() == "1, 1, 2");
  CHECK(client.ask("MGET x y") == "1 2");
}

TEST_CASE("delegation: keyspace events follow the commit, in the pipeline's order",
          "[sim][stories]") {
  tell("delegation: the effects of a command are dropped", [] {
    ScriptedCluster cluster({.settings = {{"notify-keyspace-events", "EA"}}});
    Connection& listener = cluster.connect(kPrimaryX);
    listener.ask("SUBSCRIBE __keyevent@0__:set");
    const Hold& commit = cluster.hold<data::CommitChange>(kSequencer, kReplicas);
    cluster.connect().send_pipeline({"INCR b", "SET y 1", "SET x 1"});
    const bool has_waited = !listener.has_reply();
    cluster.release(commit);
    return has_waited && listener.unparsed().contains("\ny\r\n") &&
           listener.unparsed().ends_with("\nx\r\n");
  });
}

// --- heavy commands -----------------------------------------------------------------------------

TEST_CASE("delegation: a declined command keeps its place in the order", "[sim][stories]") {
  tell("delegation: requests overtake a returned command", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    cluster.with_fault_point_once(kDecline,
                                  [&] { client.send_pipeline({"INCR b", "INCR x", "INCR x"}); });
    return client.replies() == "1, 1, 2";
  });
}

TEST_CASE("delegation: a command with a large undo runs as an ordinary request", "[sim][stories]") {
  const std::string neighbour = GENERATE("INCR y", "MSETNX y 1 z 1");
  CAPTURE(neighbour);
  tell("delegation: a command counts without its undo", [&] {
    ScriptedCluster cluster(
        {.replicas = {{"x", {kPrimaryX, kSequencer, kReplica1}}}, .has_large_items = true});
    Connection& client = cluster.connect();
    client.expect(R"(EVAL "for i = 1, 30 do redis.call('HSET', 'x', i, ('v'):rep(5e4)) end" 1 x)",
                  "nil");
    std::string removal = "HDEL x";
    for (int field = 1; field < 30; ++field) removal += " " + std::to_string(field);
    client.send_pipeline({"INCR b", neighbour, removal, "HLEN x"});
    return client.replies() == "1, 1, 29, 1" && client.ask("HLEN x") == "1";
  });
}

TEST_CASE("delegation: commands that exceed the budget take several batches", "[sim][stories]") {
  ScriptedCluster cluster({.settings = {{"replication-buffer-limit", "1mb"}}});
  Connection& client = cluster.connect();
  std::vector<std::string> commands = {"INCR b"};
  std::string replies = "1";
  for (int i = 1; i <= 20; ++i) {
    commands.push_back("SETRANGE {x}" + std::to_string(i) + " 29999 v");
    commands.emplace_back("INCR y");
    replies += ", 30000, " + std::to_string(i);
  }
  client.send_pipeline(commands);
  CHECK(client.replies() == replies);
  CHECK(at_sequencer(cluster, "transaction_batches") > 2);
  CHECK(at_sequencer(cluster, "transaction_aborts") == 0);
}

TEST_CASE("delegation: a command that crashes its primary costs one node", "[sim][stories]") {
  tell("delegation: the sequencer ignores an accusation", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    client.expect("SET x " + std::string(1'000, 'v'), "OK");
    storage_of(cluster, kPrimaryX).store().set_rename_gate([&cluster](DbIndex /*db*/) {
      cluster.world().machine(kPrimaryX).crash();
      return true;
    });
    client.send_pipeline({"INCR b", "INCR {x}n", "RENAME x {x}new", "INCR y"});
    return client.replies() == "1, 1, -ERR, 1";
  });
}

// --- beside transactions ------------------------------------------------------------------------

TEST_CASE("delegation: commands between transactions share their batch, unless the value is large",
          "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  const bool is_large = GENERATE(false, true);
  client.expect(is_large ? "SETRANGE x 99999 v" : "SETRANGE x 0 v", is_large ? "100000" : "1");
  client.send_pipeline({"INCR b", "MSET y 1 z 1", "APPEND x v", "MSET y 2 z 2", "INCR y"});
  CHECK(client.replies() == (is_large ? "1, OK, 100001, OK, 3" : "1, OK, 2, OK, 3"));
  CHECK(at_sequencer(cluster, "transaction_batches") == (is_large ? 3 : 1));
  CHECK(at_sequencer(cluster, "transaction_borrowed_bytes") < 1'000);
}

}  // namespace
}  // namespace quoris::sim::stories::delegation_test

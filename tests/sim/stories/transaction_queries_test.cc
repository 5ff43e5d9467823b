// Searches in transactions: docs/internals/search.md, "Queries in transactions".
#include <catch2/catch.hpp>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::transaction_queries_test {
namespace {

constexpr const char* kSearchAll = "FT.SEARCH all * SORTBY n NOCONTENT";

Connection& client_with_documents(ScriptedCluster& cluster) {
  Connection& client = cluster.connect();
  client.expect("FT.CREATE all SCHEMA n NUMERIC", "OK");
  client.expect("HSET x n 1", "1");
  client.expect("HSET y n 2", "1");
  return client;
}

void queue_commands(Connection& client, const std::vector<std::string>& commands) {
  client.expect("MULTI", "OK");
  for (const std::string& command : commands) client.expect(command, "QUEUED");
}

std::string exec_reply(const std::vector<std::string>& commands) {
  ScriptedCluster cluster;
  Connection& client = client_with_documents(cluster);
  queue_commands(client, commands);
  return client.ask("EXEC");
}

TEST_CASE("transaction queries: a written key is found once, in its new state", "[sim][stories]") {
  const auto story = [] { return exec_reply({"HSET x n 3", kSearchAll}) == "0 2 y x"; };
  tell("indexes: a query misses the writes of its transaction", story);
  tell("indexes: a node answers for keys that the transaction wrote", story);
}

TEST_CASE("transaction queries: a new index has the existing keys", "[sim][stories]") {
  tell("indexes: a transaction's new index is empty", [] {
    return exec_reply({"FT.CREATE new SCHEMA n TAG", "FT.SEARCH new @n:{2} NOCONTENT"}) == "OK 1 y";
  });
}

TEST_CASE("transaction queries: a definition outlives the sequencer that committed it",
          "[sim][stories]") {
  tell("indexes: a definition in a transaction counts as corrupt", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    queue_commands(client, {"FT.CREATE all SCHEMA n NUMERIC", "HSET x n 1"});
    client.expect("EXEC", "OK 1");
    cluster.kill({kSequencer});
    return client.ask(kSearchAll) == "1 x";
  });
}

TEST_CASE("transaction queries: a script with one key finds all documents", "[sim][stories]") {
  tell("indexes: a script queries its own partition", [] {
    ScriptedCluster cluster;
    return client_with_documents(cluster).ask(
               R"(EVAL "return redis.call('FT.SEARCH', 'all', '*')[1]" 1 b)") == "2";
  });
}

TEST_CASE("transaction queries: the locks outlast a node's long answer", "[sim][stories]") {
  tell("indexes: a long query loses its locks", [] {
    ScriptedCluster cluster;
    Connection& client = client_with_documents(cluster);
    Connection& writer = cluster.connect();
    const Hold& query = cluster.hold<data::QueryStep>(kSequencer, {kPrimaryX});
    queue_commands(client, {"INCR b", kSearchAll});
    client.send("EXEC");
    cluster.run_long_script(kPrimaryX, 2'500);
    cluster.release(query);
    writer.send("DEL y");
    return client.replies() == "1 2 x y" && writer.replies() == "1";
  });
}

TEST_CASE("transaction queries: an answer is discarded with its locks", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = client_with_documents(cluster);
  const Hold& query = cluster.hold<data::QueryStep>(kSequencer, {kPrimaryX});
  queue_commands(client, {"INCR b", kSearchAll});
  client.send("EXEC");
  cluster.set_primary("y", kReplica1);
  cluster.connect().expect("DEL y", "1");
  cluster.release(query);
  CHECK(client.replies() == "1 1 x");
}

}  // namespace
}  // namespace quoris::sim::stories::transaction_queries_test

// Two-phase commit: docs/internals/transactions.md, "A batch" and "Failures".
#include <catch2/catch.hpp>

#include "base/units.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::commit_test {
namespace {

// Holds a message of one transaction, and kills its sender and `others`.
template <class Message>
bool commits_once_despite_losing(Role from, const Roles& to, const Setup& setup = {},
                                 Roles others = {}) {
  ScriptedCluster cluster(setup);
  Connection& client = cluster.connect();
  const Hold& lost = cluster.hold<Message>(from, to);
  client.send(kIncrementXY);
  cluster.await(lost);
  others.push_back(from);
  cluster.kill(others);
  return client.replies() == "1 1" && client.ask("MGET x y") == "1 1";
}

// --- grants and votes ---------------------------------------------------------------------------

TEST_CASE("commit: a grant does not wait for a quorum, but the reply does", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
  const Hold& prepare = cluster.hold<data::PrepareStep>(kSequencer, {kPrimaryY});
  cluster.connect().send("SET x 10");
  client.send(kIncrementXY);
  cluster.release(prepare);
  CHECK_FALSE(client.has_reply());
  cluster.release(change);
  CHECK(client.replies() == "11 1");
}

// The sequencer's replica of x stands in for the vote of a primary that gets no acknowledgements.
TEST_CASE("commit: the messages of a batch follow those of earlier writes", "[sim][stories]") {
  tell("transactions: a grant overtakes held messages", [] {
    ScriptedCluster cluster({.replicas = {{"x", {kPrimaryX, kSequencer, kReplica1}}}});
    Connection& subscriber = cluster.connect(kSequencer);
    subscriber.expect("SUBSCRIBE news", "subscribe news 1");
    for (const Role replica : {kSequencer, kReplica1}) cluster.set_disk_latency(replica, 80'000);
    Connection& first = cluster.connect(kPrimaryX);
    Connection& second = cluster.connect(kSequencer);
    const std::string script = R"lua(EVAL "redis.call('PUBLISH', 'news', )lua"
                               R"lua('count=' .. redis.call('INCR', 'x')) return 0" )lua";
    first.send(script + "1 x");
    second.send(script + "2 x y");
    const auto hold_acknowledgements = [&cluster](Role from) -> const Hold& {
      return cluster.hold<data::Acknowledged, data::Acknowledgements>(from, {kPrimaryX});
    };
    const Hold& one = hold_acknowledgements(kSequencer);
    const Hold& other = hold_acknowledgements(kReplica1);
    cluster.run(300);
    cluster.release(one);
    cluster.release(other);
    REQUIRE(first.replies() + second.replies() == "00");
    cluster.run();
    const std::string& heard = subscriber.unparsed();
    REQUIRE(heard.contains("count=2"));
    return heard.find("count=1") < heard.find("count=2");
  });
}

TEST_CASE("commit: the message of a batch that only reads precedes those of later writes",
          "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& subscriber = cluster.connect();
  subscriber.expect("SUBSCRIBE news", "subscribe news 1");
  Connection& reader = cluster.connect();
  Connection& writer = cluster.connect(kPrimaryX);
  const Hold& commit = cluster.hold<data::Change>(kSequencer, kReplicas);
  reader.send(R"lua(EVAL "redis.call('GET', 'x') redis.call('PUBLISH', 'news', 'read')" 2 x y)lua");
  cluster.await(commit);
  writer.send(R"lua(EVAL "redis.call('INCR', 'x') redis.call('PUBLISH', 'news', 'wrote')" 1 x)lua");
  cluster.release(commit);
  REQUIRE(reader.replies() + writer.replies() == "nilnil");
  cluster.run();
  const std::string& heard = subscriber.unparsed();
  REQUIRE(heard.contains("wrote"));
  CHECK(heard.find("read") < heard.find("wrote"));
}

// The grant shows a value of x that is then lost with its primary.
std::string reply_despite_lost_value(const std::string& transaction) {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  client.expect("SET x old", "OK");
  const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
  cluster.connect(kPrimaryX).send("SET x lost");
  cluster.await(change);
  client.send(transaction);
  cluster.kill({kPrimaryX});
  return client.replies();
}

TEST_CASE("commit: a transaction returns no value that is lost afterwards", "[sim][stories]") {
  CHECK(reply_despite_lost_value(
            R"lua(EVAL "redis.call('COPY', 'x', 'y') return redis.call('GET', 'y')" 2 x y)lua") ==
        "old");
}

TEST_CASE("commit: a read-only vote waits for the changes that the grant has shown",
          "[sim][stories]") {
  tell("transactions: a read-only vote ignores open changes", [] {
    ScriptedCluster cluster({.settings = {{"appendfsync", "always"}}});
    Connection& client = cluster.connect();
    client.expect("MSET x old y old", "OK");
    cluster.run();
    // The replicas still confirm the epoch, but a power cut would lose the write.
    for (const Role replica : kReplicas) cluster.set_disk_latency(replica, 150 * kUsPerMs);
    cluster.connect(kPrimaryX).send("SET x new");
    client.send(R"lua(EVAL_RO "return redis.call('GET', 'x')" 2 x y)lua");
    const bool has_waited = !client.has_reply();
    return client.replies() == "new" && has_waited;
  });
}

TEST_CASE("commit: a transaction survives a primary that dies with the only prepare record",
          "[sim][stories]") {
  tell("transactions: a vote does not wait for a quorum",
       [] { return commits_once_despite_losing<data::Change>(kPrimaryX, kReplicas); });
}

TEST_CASE("commit: a read-only transaction gets no stale value from a deposed primary",
          "[sim][stories]") {
  tell("transactions: a read-only vote is not confirmed", [] {
    // The isolated nodes are a quorum of partition 0, so the sequencer can confirm its own epoch.
    ScriptedCluster cluster({.replicas = {{"b", {kSequencer, kPrimaryX, kReplica1}}}});
    Connection& writer = cluster.connect();
    Connection& reader = cluster.connect(kSequencer);
    writer.expect("SET x old", "OK");
    cluster.with_network_partition({kSequencer, kPrimaryX}, [&] {
      cluster.set_primary("x", kReplica1);
      writer.expect("SET x new", "OK");
      reader.send(R"lua(EVAL_RO "return redis.call('GET', 'x')" 2 x b)lua");
    });
    return reader.replies() == "new";
  });
}

// --- the sequencer's replica as a vote ----------------------------------------------------------

// Only the primary and the sequencer's node receive the prepare record, and one has a slow fsync.
bool waits_for_log_of(Role slow_node) {
  ScriptedCluster cluster({.replicas = {{"x", {kPrimaryX, kSequencer, kReplica1}}},
                           .settings = {{"appendfsync", "always"}}});
  Connection& client = cluster.connect();
  // A cluster's first transaction changes the map, which would wait for the slow disk too.
  client.expect("MSET x 0 y 0", "OK");
  cluster.run();
  cluster.hold<data::Change>(kPrimaryX, {kReplica1});
  cluster.set_disk_latency(slow_node, 3 * kSettleMs * kUsPerMs);
  client.send(kIncrementXY);
  const bool has_waited = !client.has_reply();
  return client.replies() == "1 1" && has_waited;
}

TEST_CASE("commit: a local vote needs the prepare record in the replica's log", "[sim][stories]") {
  tell("transactions: a replica is stable before its own log",
       [] { return waits_for_log_of(kSequencer); });
}

TEST_CASE("commit: a local vote needs the prepare record in the primary's log", "[sim][stories]") {
  tell("transactions: a replica is stable before the primary's log",
       [] { return waits_for_log_of(kPrimaryX); });
}

TEST_CASE("commit: a transaction survives the loss of two replicas of five", "[sim][stories]") {
  tell("transactions: two logs are a quorum of five", [] {
    const Setup setup{
        .replicas = {{"x", {kPrimaryX, kSequencer, kReplica1, kReplica2, kPrimaryY}}}};
    return commits_once_despite_losing<data::Change>(kPrimaryX, {kReplica1, kReplica2, kPrimaryY},
                                                     setup, {kSequencer});
  });
}

TEST_CASE("commit: a transaction at ALL waits until every replica has the prepare record",
          "[sim][stories]") {
  tell("transactions: a local vote counts at ALL", [] {
    ScriptedCluster cluster({.replicas = {{"x", {kPrimaryX, kSequencer, kReplica1}}}});
    Connection& client = cluster.connect();
    client.expect("CONSISTENCY WRITE ALL", "OK");
    const Hold& record = cluster.hold<data::Change>(kPrimaryX, {kReplica1});
    client.send(kIncrementXY);
    const bool has_waited = !client.has_reply();
    cluster.release(record);
    return client.replies() == "1 1" && has_waited;
  });
}

// --- the commit record --------------------------------------------------------------------------

TEST_CASE("commit: a transaction survives a sequencer that dies with the only commit record",
          "[sim][stories]") {
  const auto story = [] {
    return commits_once_despite_losing<data::CommitChange>(kSequencer, kReplicas);
  };
  tell("transactions: a reply does not wait for the commit", story);
  tell("transactions: a batch is applied before its commit is on a quorum", story);
}

TEST_CASE("commit: a transaction whose reply is lost does not run again", "[sim][stories]") {
  tell("transactions: a commit record carries no replies",
       [] { return commits_once_despite_losing<data::Answer>(kSequencer, {kCoordinator}); });
}

TEST_CASE("commit: a new sequencer completes an acknowledged transaction", "[sim][stories]") {
  tell("transactions: a new sequencer ignores commit records", [] {
    return commits_once_despite_losing<data::ApplyStep>(kSequencer, {kPrimaryX, kPrimaryY});
  });
}

TEST_CASE("commit: a later batch keeps the commit record of a half-applied one", "[sim][stories]") {
  tell("transactions: a commit record is dropped before all have applied it", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    client.expect("MSET x 1 y 1", "OK");
    client.expect("MSET y 2 b 2", "OK");
    // Once y has applied the second batch, only the commit record shows the first one's outcome.
    cluster.run();
    cluster.kill({kSequencer});
    return client.ask("MGET x y b") == "1 2 2";
  });
}

// --- the prepare record -------------------------------------------------------------------------

TEST_CASE("commit: a new primary applies an acknowledged transaction", "[sim][stories]") {
  tell("transactions: a new primary ignores a prepare record", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    client.expect("MSET x 1 y 1", "OK");
    cluster.kill({kPrimaryX});
    return client.ask("MGET x y") == "1 1";
  });
}

TEST_CASE("commit: a transaction survives a primary that dies before replicating its apply",
          "[sim][stories]") {
  tell("transactions: an apply is acknowledged before a quorum", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& apply = cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    client.expect("MSET x 1 y 1", "OK");
    const Hold& change = cluster.hold<data::Change>(kPrimaryX, kReplicas);
    cluster.release(apply);
    cluster.await(change);
    cluster.kill({kPrimaryX});
    return client.ask("MGET x y") == "1 1";
  });
}

TEST_CASE("commit: a prepare record waits for a late apply", "[sim][stories]") {
  tell("transactions: a prepare record times out", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& apply = cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    client.expect("MSET x 1 y 1", "OK");
    // Locks without a prepare record would not keep a request waiting for this long.
    client.send("GET x");
    cluster.run(member::Timeouts().abandoned_lock_us() / kUsPerMs + kSettleMs);
    cluster.release(apply);
    return client.replies() == "1";
  });
}

TEST_CASE("commit: a query for the outcome does not abort a batch that is still voting",
          "[sim][stories]") {
  tell("transactions: a running batch counts as aborted", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& prepare = cluster.hold<data::PrepareStep>(kSequencer, {kPrimaryY});
    const Hold& query = cluster.hold<data::OutcomeQuery>(kReplica1, {kSequencer});
    client.send("MSET x 1 y 1");
    cluster.set_primary("x", kReplica1);
    cluster.release(query);
    cluster.release(prepare);
    return client.replies() == "OK" && client.ask("MGET x y") == "1 1";
  });
}

// --- progress -----------------------------------------------------------------------------------

bool waits_for_replica_of(std::string_view key, Role primary) {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  client.expect("CONSISTENCY WRITE ALL", "OK");
  const Hold& report = cluster.hold<data::PositionReport>(kReplica2, {primary});
  cluster.set_primary(key, primary);
  client.send(kIncrementXY);
  cluster.release(report);
  return client.replies() == "1 1";
}

TEST_CASE("commit: a transaction at ALL waits for a replica that is briefly out of sync",
          "[sim][stories]") {
  const std::string_view bug = "transactions: ALL does not wait for a replica";
  tell(bug, [] { return waits_for_replica_of("x", kPrimaryX); });
  tell(bug, [] { return waits_for_replica_of("b", kSequencer); });
}

TEST_CASE("commit: a transaction and a read behind its lock outlast a long script",
          "[sim][stories]") {
  tell("transactions: a request times out behind a long script", [] {
    ScriptedCluster cluster({.settings = {{"request-timeout", "1500"}}});
    Connection& client = cluster.connect();
    Connection& reader = cluster.connect();
    const Hold& prepare = cluster.hold<data::PrepareStep>(kSequencer, {kPrimaryX});
    client.send(kIncrementXY);
    cluster.run_long_script(kPrimaryX, 4'000);
    cluster.release(prepare);
    reader.send("GET y");
    return client.replies() == "1 1" && reader.replies() == "1";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::commit_test

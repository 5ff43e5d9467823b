// The order of a connection around its transactions:
// docs/internals/requests.md, "Order of a connection", and
// docs/internals/transactions.md, "Requests" and "Redirects".
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::transaction_order_test {
namespace {

// Pipelines two commands while the first one's message to `node` is held. Returns the replies.
template <class Message>
std::string replies_with_first_delayed(Role node, const std::string& first,
                                       const std::string& second) {
  ScriptedCluster cluster({.needs_hints = std::is_same_v<Message, data::Hint>});
  Connection& client = cluster.connect();
  const Hold& message = cluster.hold<Message>(kCoordinator, {node});
  client.send(first);
  client.send(second);
  cluster.release(message);
  return client.replies();
}

TEST_CASE("transaction order: a transaction waits for an earlier command", "[sim][stories]") {
  tell("transactions: a transaction overtakes its connection's commands", [] {
    return replies_with_first_delayed<data::Request>(kPrimaryX, "SET x 10", kIncrementXY) ==
           "OK, 11 1";
  });
}

TEST_CASE("transaction order: a command waits for an earlier transaction", "[sim][stories]") {
  tell("transactions: a command overtakes its connection's transaction", [] {
    return replies_with_first_delayed<data::Request>(kSequencer, kIncrementXY, "GET x") == "1 1, 1";
  });
}

TEST_CASE("transaction order: a transaction waits for an earlier hint", "[sim][stories]") {
  tell("transactions: hints and uncertain writes are not awaited", [] {
    return replies_with_first_delayed<data::Hint>(kPrimaryX, "CONSISTENCY ANY SET x 10",
                                                  kIncrementXY) == "OK, 11 1";
  });
}

TEST_CASE("transaction order: other partitions are served while a hint waits", "[sim][stories]") {
  ScriptedCluster cluster({.needs_hints = true});
  Connection& client = cluster.connect();
  cluster.hold<data::Hint>(kCoordinator, {kPrimaryX});
  client.expect("CONSISTENCY ANY SET x 1", "OK");
  CHECK(client.ask("INCR y") == "1");
}

TEST_CASE("transaction order: an uncertain write does not overwrite a later transaction",
          "[sim][stories]") {
  tell("transactions: hints and uncertain writes are not awaited", [] {
    ScriptedCluster cluster({.settings = {{"request-timeout", "1500"}}});
    Connection& client = cluster.connect();
    const Hold& write = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    client.expect("SET x 1", "-UNCERTAIN");
    client.send("MSET x 2 y 2");
    cluster.release(write);
    return client.replies() == "OK" && client.ask("MGET x y") == "2 2";
  });
}

TEST_CASE("transaction order: a primary without replicas settles an uncertain write",
          "[sim][stories]") {
  tell("order: a settled write fails its connection", [] {
    ScriptedCluster cluster({.replicas = {{"y", {kPrimaryY, kPrimaryX, kSequencer}}},
                             .settings = {{"request-timeout", "3000"}}});
    Connection& client = cluster.connect();
    cluster.hold<data::Change>(kPrimaryX, kReplicas);
    client.send("SET x 1");
    for (const Role replica : kReplicas) cluster.world().machine(replica).kill();
    REQUIRE(client.replies() == "-UNCERTAIN");
    return client.ask("SET y 1") == "OK";
  });
}

TEST_CASE("transaction order: a connection goes on when its uncertain write's primary answers",
          "[sim][stories]") {
  ScriptedCluster cluster({.settings = {{"request-timeout", "1500"}}});
  Connection& client = cluster.connect();
  const Hold& write = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  client.expect("SET x 1", "-UNCERTAIN");
  CHECK(client.ask("SET y 1").starts_with('-'));
  cluster.release(write);
  CHECK(client.ask("SET y 2") == "OK");
}

TEST_CASE("transaction order: a transaction waits behind one that needs a silent partition",
          "[sim][stories]") {
  tell("transactions: a request overtakes one that waits for a partition", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& lock = cluster.hold<data::LockStep>(kSequencer, {kPrimaryX});
    const Hold& abort = cluster.hold<data::AbortStep>(kSequencer, {kPrimaryY});
    client.send("MSET x 1 y 1");
    cluster.release(abort);
    client.send("MSET y 2 b 2");
    cluster.connect().expect("MSET {y}other 3 {b}other 3", "OK");
    cluster.release(lock);
    return client.replies() == "OK, OK" && client.ask("MGET x y b") == "1 2 2";
  });
}

TEST_CASE("transaction order: a transaction that is cancelled in its batch never runs",
          "[sim][stories]") {
  tell("transactions: a cancellation during a batch is forgotten", [] {
    ScriptedCluster cluster({.settings = {{"request-timeout", "1500"}}});
    Connection& client = cluster.connect();
    const Hold& request = cluster.hold<data::Request>(kCoordinator, {kSequencer});
    const Hold& cancellation = cluster.hold<data::Cancellation>(kCoordinator, {kSequencer});
    const Hold& lock = cluster.hold<data::LockStep>(kSequencer, {kPrimaryX});
    client.expect("MSET x 1 y 1", "-UNCERTAIN");
    cluster.release(request);
    cluster.release(cancellation);
    cluster.release(lock);
    return client.ask("MGET x y") == "nil nil";
  });
}

TEST_CASE("transaction order: any connection's read settles a command that has joined transactions",
          "[sim][stories]") {
  tell("order: a read overtakes an uncertain command at the sequencer", [] {
    ScriptedCluster cluster({.settings = {{"request-timeout", "1500"}}});
    Connection& client = cluster.connect();
    Connection& reader = cluster.connect();
    const Hold& requests = cluster.hold<data::Request>(kCoordinator, {kSequencer});
    const Hold& cancellation = cluster.hold<data::Cancellation>(kCoordinator, {kSequencer});
    client.send_pipeline({"MSET y 1 z 1", "SET x 1", "MSET y 2 z 2"});
    REQUIRE(client.replies() == "-UNCERTAIN, -UNCERTAIN, -UNCERTAIN");
    reader.send("GET x");
    cluster.release(requests);
    cluster.release(cancellation);
    const std::string first = reader.replies();
    return first == reader.ask("GET x");
  });
}

// --- ranks --------------------------------------------------------------------------------------

TEST_CASE("write ranks: a delete waits for a plain write that follows another delete",
          "[sim][stories]") {
  tell("order: a write has only its inherited rank", [] {
    ScriptedCluster cluster(with_relaxed_order());
    Connection& other = cluster.connect(kSequencer);
    other.expect("SET y locked", "OK");
    const Hold& result = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    cluster.connect().send_pipeline({"INCR b", "DEL x", "SET x result", "DEL y"});
    const bool is_locked = other.ask("GET y") == "locked";
    cluster.release(result);
    return is_locked && other.ask("MGET x y") == "result nil";
  });
}

// --- redirects ----------------------------------------------------------------------------------

// Starts at x's primary, which redirects it because it reads y.
constexpr const char* kRedirectedIncrement =
    R"lua(EVAL "redis.call('GET', 'y') return redis.call('INCR', 'x')" 1 x)lua";

TEST_CASE("transaction order: a primary refuses the requests behind a redirected script",
          "[sim][stories]") {
  tell("transactions: requests overtake a redirected script", [] {
    return replies_with_first_delayed<data::Request>(kPrimaryX, kRedirectedIncrement, "INCR x") ==
           "1, 2";
  });
}

TEST_CASE("transaction order: a redirected script waits for a later request in flight",
          "[sim][stories]") {
  tell("transactions: a redirect doesn't wait for requests in flight", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& redirect = cluster.hold<data::Answer>(kPrimaryX, {kCoordinator});
    client.send(kRedirectedIncrement);
    const Hold& second = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    client.send("INCR x");
    cluster.release(redirect);
    // If the script had ended by now, the primary would refuse the second request and run this one.
    client.send("INCR x");
    cluster.release(second);
    return client.replies() == "1, 2, 3";
  });
}

// Increments x, and also the key that is appended.
constexpr const char* kStayingCall =
    R"lua(EVAL "if ARGV[1] then redis.call('INCR', ARGV[1]) end )lua"
    R"lua(return redis.call('INCR', 'x')" 1 x)lua";
const std::string kCrossingCall = std::string(kStayingCall) + " y";

struct RedirectedScript {
  explicit RedirectedScript(Role node = kCoordinator, const Setup& setup = {})
      : cluster(setup), client(cluster.connect(node)) {
    client.expect(kCrossingCall, "1");
  }

  // Returns how many of the calls have run at the sequencer.
  int sequenced(int count, const std::vector<std::string>& call = {kStayingCall}) {
    const int before = other.info_field("transaction_requests");
    for (int i = 0; i < count; ++i) {
      client.send_pipeline(call);
      REQUIRE_THAT(client.replies(), Catch::Matchers::Matches("(OK, QUEUED, )?[0-9]+"));
    }
    return other.info_field("transaction_requests") - before;
  }

  ScriptedCluster cluster;
  Connection& client;
  Connection& other = cluster.connect(kSequencer);
};

TEST_CASE("transaction order: a script returns after 16 calls in a row have stayed",
          "[sim][stories]") {
  RedirectedScript f(GENERATE(kCoordinator, kPrimaryX));
  CHECK(f.sequenced(15) == 15);
  CHECK(f.sequenced(1, {kCrossingCall}) == 1);
  CHECK(f.sequenced(20) == 16);
  CHECK(f.sequenced(1, {kCrossingCall}) == 1);
  CHECK(f.sequenced(20, {"MULTI", kStayingCall, "EXEC"}) == 16);
  CHECK(f.client.ask("MGET x y") == "58 3");
}

TEST_CASE("transaction order: other partitions wait for a script that has returned",
          "[sim][stories]") {
  tell("order: other lanes overtake a returned script", [] {
    RedirectedScript f(kCoordinator, with_relaxed_order());
    REQUIRE(f.sequenced(17) == 16);
    const Hold& script = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    f.client.send_pipeline({kCrossingCall, "GET y"});
    f.cluster.release(script);
    return f.client.replies() == "19, 2";
  });
}

TEST_CASE("transaction order: a script that has returned waits for other partitions",
          "[sim][stories]") {
  tell("order: a returned script overtakes other lanes", [] {
    RedirectedScript f(kCoordinator, with_relaxed_order());
    REQUIRE(f.sequenced(17) == 16);
    const Hold& push = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryY});
    f.client.send_pipeline({"RPUSH {y}list a", kStayingCall});
    const bool has_waited = f.other.ask("GET x") == "18";
    f.cluster.release(push);
    return has_waited && f.client.replies() == "1, 19";
  });
}

// --- the replies of MULTI -----------------------------------------------------------------------

TEST_CASE("transaction order: a forwarded block's replies leave in one write", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  Connection& other = cluster.connect();
  const std::string second = GENERATE("INCR {x}n", "INCR y");
  const int before = other.info_field("total_writes_processed");
  client.send_pipeline({"MULTI", "INCR x", second, "EXEC"});
  CHECK(client.replies() == "OK, QUEUED, QUEUED, 1 1");
  CHECK(other.info_field("total_writes_processed") - before == 2);  // one is that of INFO
}

TEST_CASE("transaction order: only the unsent replies of a block wait for its EXEC",
          "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  Connection& other = cluster.connect();
  const Hold& exec = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  client.send_pipeline({"MULTI", "INCR x"});
  CHECK(client.unparsed() == "+OK\r\n+QUEUED\r\n");
  client.send_pipeline({"INCR x", "EXEC"});
  CHECK(client.unparsed() == "+OK\r\n+QUEUED\r\n");
  other.send_pipeline({"PING", "MULTI", "INCR x", "EXEC"});
  CHECK(other.unparsed().starts_with("+PONG\r\n"));
  cluster.release(exec);
  CHECK(client.replies() == "OK, QUEUED, QUEUED, 1 2");
  CHECK(other.replies() == "PONG, OK, QUEUED, 3");
}

TEST_CASE("transaction order: an uncertain EXEC keeps the replies of its block", "[sim][stories]") {
  const bool closes = GENERATE(false, true);
  ScriptedCluster cluster({.settings = {{"close-on-uncertain", closes ? "yes" : "no"}}});
  Connection& client = cluster.connect();
  cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  client.send_pipeline({"MULTI", "INCR x", "EXEC"});
  CHECK(client.replies() == (closes ? "OK, QUEUED, closed" : "OK, QUEUED, -UNCERTAIN"));
}

}  // namespace
}  // namespace quoris::sim::stories::transaction_order_test

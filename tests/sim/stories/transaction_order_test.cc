// The order of a connection around its transactions:
// docs/internals/requests.md, "Order of a connection", and
// docs/internals/transactions.md, "Requests" and "Redirects".
#include <catch2/catch.hpp>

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
    ScriptedCluster cluster;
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

}  // namespace
}  // namespace quoris::sim::stories::transaction_order_test

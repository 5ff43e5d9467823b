// The isolation of transactions: docs/internals/transactions.md, "A batch", "Locks at a primary"
// and "Exports".
#include <catch2/catch.hpp>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::locks_test {
namespace {

// --- requests for locked keys -------------------------------------------------------------------

// Sends commands to `node` while x = 1 is acknowledged but not applied. Returns their replies.
std::string replies_behind_lock(Role node, const std::vector<std::string>& commands,
                                const Setup& setup = {}) {
  ScriptedCluster cluster(setup);
  Connection& client = cluster.connect(node);
  const Hold& apply = cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
  cluster.connect().expect("MSET x 1 y 1", "OK");
  for (const std::string& command : commands) client.send(command);
  cluster.release(apply);
  return client.replies();
}

TEST_CASE("locks: a read sees an acknowledged transaction", "[sim][stories]") {
  tell("transactions: a read ignores locks",
       [] { return replies_behind_lock(kCoordinator, {"GET x"}) == "1"; });
}

TEST_CASE("locks: a sequencer without a majority takes none", "[sim][stories]") {
  tell("transactions: a sequencer without a majority locks keys", [] {
    const Roles survivors = {kPrimaryX, kPrimaryY, kSequencer};
    ScriptedCluster cluster({.replicas = {{"x", survivors}, {"y", survivors}}});
    cluster.kill(kReplicas);
    cluster.run(2'000);
    cluster.connect(kSequencer).send("MSET x 1 y 1");
    Connection& client = cluster.connect(kPrimaryX);
    client.send("GET x");
    return client.has_reply() && client.replies() == "nil";
  });
}

TEST_CASE("locks: a batched read sees an acknowledged transaction", "[sim][stories]") {
  tell("transactions: a batched read ignores locks",
       [] { return replies_behind_lock(kCoordinator, {"MGET x z"}) == "1 nil"; });
}

TEST_CASE("locks: a write at the primary's own node sees an acknowledged transaction",
          "[sim][stories]") {
  tell("transactions: a command in place ignores locks",
       [] { return replies_behind_lock(kPrimaryX, {"INCR x"}) == "2"; });
}

TEST_CASE("locks: a hint is not overwritten by an earlier transaction", "[sim][stories]") {
  tell("transactions: a hint ignores locks", [] {
    return replies_behind_lock(kCoordinator, {"CONSISTENCY ANY SET x 2", "GET x"},
                               {.needs_hints = true}) == "OK, 2";
  });
}

TEST_CASE("locks: a waiting request delays its connection's requests for unlocked keys",
          "[sim][stories]") {
  tell("transactions: a request overtakes one that waits for a lock", [] {
    return replies_behind_lock(kCoordinator, {"COPY x {x}copy", "GET {x}copy"}) == "1, 1";
  });
}

TEST_CASE("locks: an agreement read sees an acknowledged transaction", "[sim][stories]") {
  tell("transactions: a replica with a prepare record answers reads", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& apply = cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    client.expect("MSET x 1 y 1", "OK");
    const Hold& read = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    const Hold& agreement = cluster.hold<data::ReplicaReadRequest>(kCoordinator, kReplicas);
    client.send("GET x");
    cluster.release(agreement);
    cluster.release(read);
    cluster.release(apply);
    return client.replies() == "1";
  });
}

TEST_CASE("locks: abandoned locks are released during endless large transfers", "[sim][stories]") {
  tell("large: any transfer keeps abandoned locks", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    client.expect("MSET x 1 y 1", "OK");
    cluster.run();
    cluster.inject(kSequencer, kPrimaryX,
                   data::BatchStep{.where = cluster.partition_epoch("x"),
                                   .batch = data::batch_id(cluster.partition_epoch("b").epoch, 99),
                                   .action = data::LockStep{.keys = {{.name = "x"}}}});
    client.send("INCR x");
    REQUIRE_FALSE(client.has_reply());
    for (uint64_t ms = 0; ms < 2'000; ms += kSettleMs) {
      cluster.inject(kSequencer, kPrimaryX, data::TransferNotice{});
    }
    return client.has_reply() && client.replies() == "2";
  });
}

// Calls `wait` while the removal of x's TTL is acknowledged but not applied.
bool keeps_persisted_key(const std::string& ttl_ms, void (*wait)(ScriptedCluster&)) {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  client.expect("SET x 1 PX " + ttl_ms, "OK");
  const Hold& apply = cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
  client.expect(R"lua(EVAL "return redis.call('PERSIST', 'x')" 2 x y)lua", "1");
  wait(cluster);
  cluster.release(apply);
  return client.ask("GET x") == "1";
}

TEST_CASE("locks: a locked key neither expires nor is evicted", "[sim][stories]") {
  const std::string_view bug = "transactions: expiry and eviction ignore locks";
  tell(bug, [] {
    return keeps_persisted_key("100", [](ScriptedCluster& cluster) { cluster.run(500); });
  });
  tell(bug, [] {
    return keeps_persisted_key("60000", [](ScriptedCluster& cluster) {
      Connection& admin = cluster.connect(kPrimaryX);
      admin.expect("CLUSTER CONFIG LOCAL maxmemory-policy volatile-random maxmemory 1", "OK");
      cluster.run(200);
      admin.expect("CLUSTER CONFIG LOCAL maxmemory 0", "OK");
    });
  });
}

// --- lost locks ---------------------------------------------------------------------------------

// While a message of `script`, which increments x, is held, x loses its lock and is overwritten.
template <class Message>
bool loses_no_update(Role from, Role to, const std::string& script) {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  const Hold& message = cluster.hold<Message>(from, {to});
  client.send(script);
  cluster.with_fault_point("data: a primary drops its locks",
                           [&] { cluster.connect().expect("SET x 10", "OK"); });
  cluster.release(message);
  return client.replies() == "11 1" && client.ask("GET x") == "11";
}

TEST_CASE("locks: a primary that has lost its locks votes no", "[sim][stories]") {
  tell("transactions: a primary votes without the locks",
       [] { return loses_no_update<data::PrepareStep>(kSequencer, kPrimaryX, kIncrementXY); });
}

TEST_CASE("locks: a primary that has lost its locks grants the batch no more keys",
          "[sim][stories]") {
  tell("transactions: a later grant may come from a new lock", [] {
    // All keys are in one partition, so no other primary can abort the batch.
    return loses_no_update<data::Answer>(
        kPrimaryX, kSequencer,
        R"(EVAL "return {redis.call('INCR', 'x'), redis.call('INCR', '{x}undeclared')}" 2 x a)");
  });
}

// --- the values that a transaction reads --------------------------------------------------------

constexpr const char* kGetUndeclaredX = R"lua(EVAL "return redis.call('GET', 'x')" 0)lua";

// Runs a script while the sequencer's replica lacks an acknowledged write. A script that the
// sequencer already knows gets an early run.
bool reads_past_stale_replica(bool is_known_script) {
  ScriptedCluster cluster({.replicas = {{"x", {kPrimaryX, kSequencer, kReplica1}}}});
  Connection& client = cluster.connect();
  client.expect("SET x old", "OK");
  if (is_known_script) client.expect(kGetUndeclaredX, "old");
  const Hold& change = cluster.hold<data::Change>(kPrimaryX, {kSequencer});
  client.expect("SET x new", "OK");
  client.send(kGetUndeclaredX);
  cluster.release(change);
  return client.replies() == "new";
}

TEST_CASE("locks: a script reads the current value of an undeclared key", "[sim][stories]") {
  tell("transactions: a key is used without its lock",
       [] { return reads_past_stale_replica(false); });
}

TEST_CASE("locks: the reply of an early run is discarded", "[sim][stories]") {
  tell("transactions: an early run gives the reply", [] { return reads_past_stale_replica(true); });
}

TEST_CASE("locks: the sequencer does not use a replica that lacks the granted version",
          "[sim][stories]") {
  tell("transactions: the sequencer trusts its replica", [] {
    ScriptedCluster cluster({.replicas = {{"x", {kPrimaryX, kSequencer, kReplica1}}}});
    Connection& client = cluster.connect();
    client.expect("SET x 10", "OK");
    // The replica misses the first batch's apply. The second grant follows it without a gap, so the
    // replica has no time to resync.
    const Hold& apply = cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    client.expect(kIncrementXY, "11 1");
    const Hold& change = cluster.hold<data::Change>(kPrimaryX, {kSequencer});
    client.send(kIncrementXY);
    cluster.release(apply);
    cluster.with_fault_point("data: the sequencer's replica falls behind",
                             [&] { cluster.release(change); });
    return client.replies() == "12 2";
  });
}

// --- exports ------------------------------------------------------------------------------------

// Returns the file of an export that reaches y before the writes, and x after them.
std::string export_around(const Setup& setup, void (*write)(Connection&)) {
  ScriptedCluster cluster(setup);
  Connection& reader = cluster.connect();
  Connection& writer = cluster.connect(kSequencer);
  writer.expect("SET x 1", "OK");
  reader.expect("REPLCONF capa eof", "OK");
  const Hold& part = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  reader.send("SYNC");
  write(writer);
  cluster.release(part);
  // The file is between two copies of a mark.
  constexpr std::string_view kTag = "$EOF:";
  constexpr size_t kMarkBytes = 40;
  const std::string& file = reader.unparsed();
  cluster.run_until("the end of the export", [&] {
    return file.size() > 2 * kMarkBytes &&
           file.ends_with(file.substr(file.find(kTag) + kTag.size(), kMarkBytes));
  });
  return file;
}

// A key follows its length.
bool has_key(const std::string& file, char key) {
  return file.find(std::string{'\x01', key}) != std::string::npos;
}

bool exports_y_around(void (*write)(Connection&)) {
  return has_key(export_around({.tiny_limit = "export: it begins as on a standby"}, write), 'y');
}

TEST_CASE("locks: an export has no write without an earlier one", "[sim][stories]") {
  tell("transactions: an export takes no locks", [] {
    const std::string file = export_around({}, [](Connection& writer) {
      writer.expect("SET y 2", "OK");
      writer.expect("SET z 2", "OK");
    });
    return has_key(file, 'x') && (has_key(file, 'y') || !has_key(file, 'z'));
  });
}

TEST_CASE("locks: an export does not see half of a transaction", "[sim][stories]") {
  tell("transactions: an export ignores newer batches", [] {
    return exports_y_around([](Connection& writer) { writer.expect("MSET x 2 y 2", "OK"); });
  });
}

TEST_CASE("locks: an export is ordered with a transaction that only read one of its keys",
          "[sim][stories]") {
  tell("transactions: read locks end before the commit", [] {
    const auto copy_then_overwrite = [](Connection& writer) {
      writer.expect("COPY x y", "1");
      writer.expect("SET x 2", "OK");
    };
    return exports_y_around(copy_then_overwrite);
  });
}

// --- rebalancing --------------------------------------------------------------------------------

// Rebalancing begins epochs all the time. If each aborted its batch, a wide one would never commit.
bool commits_without_abort(ScriptedCluster& cluster, Connection& client) {
  return client.replies() == "1 1" &&
         cluster.connect(kSequencer).info_field("transaction_aborts") == 0;
}

// Holds the position reports, without which x's primary can't finish its next takeover.
struct HeldTakeover {
  explicit HeldTakeover(ScriptedCluster& cluster)
      : first(cluster.hold<data::PositionReport>(kReplica1, {kPrimaryX})),
        second(cluster.hold<data::PositionReport>(kReplica2, {kPrimaryX})) {
    cluster.set_primary("x", kPrimaryX);
  }

  void release(ScriptedCluster& cluster) const {
    cluster.release(first);
    cluster.release(second);
  }

  const Hold& first;
  const Hold& second;
};

// The step is addressed to the old epoch, and arrives during the takeover.
template <class Step>
bool keeps_locks_until(const std::string& command, const std::string& initial) {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  Connection& other = cluster.connect();
  client.expect("MSET x " + initial + " y " + initial, "OK");
  cluster.run();
  const Hold& step = cluster.hold<Step>(kSequencer, {kPrimaryX});
  client.send(command);
  const HeldTakeover takeover(cluster);
  other.send("INCR x");
  cluster.release(step);
  takeover.release(cluster);
  return commits_without_abort(cluster, client) && other.replies() == "2";
}

TEST_CASE("locks: a batch keeps its locks in the primary's next epoch", "[sim][stories]") {
  tell("transactions: locks end with their epoch",
       [] { return keeps_locks_until<data::PrepareStep>(kIncrementXY, "0"); });
  CHECK(keeps_locks_until<data::ValidateStep>(
      R"lua(EVAL "return redis.call('MGET', 'x', 'y')" 2 x y)lua", "1"));
}

TEST_CASE("locks: a lock request waits for a takeover, unless that has stalled", "[sim][stories]") {
  const auto waits_after = [](uint64_t ms) {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const HeldTakeover takeover(cluster);
    cluster.run(ms);
    client.send(kIncrementXY);
    takeover.release(cluster);
    return commits_without_abort(cluster, client);
  };
  tell("transactions: a paused primary refuses locks", [&] { return waits_after(0); });
  CHECK_FALSE(waits_after(1'100));
}

TEST_CASE("locks: a lock request outlasts a takeover that the next epoch interrupts",
          "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  const HeldTakeover takeover(cluster);
  client.send(kIncrementXY);
  cluster.set_primary("x", kPrimaryX);
  takeover.release(cluster);
  CHECK(commits_without_abort(cluster, client));
}

TEST_CASE("locks: a lock request goes to the next primary", "[sim][stories]") {
  tell("transactions: a lock request ends with its primary", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& lock = cluster.hold<data::LockStep>(kSequencer, {kPrimaryX});
    client.send(kIncrementXY);
    cluster.set_primary("x", kReplica1);
    cluster.release(lock);
    return commits_without_abort(cluster, client);
  });
}

TEST_CASE("locks: a primary hands over after its vote", "[sim][stories]") {
  tell("transactions: a transfer ignores locks", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Hold& lock = cluster.hold<data::LockStep>(kSequencer, {kPrimaryY});
    client.send(kIncrementXY);
    cluster.world().machine(kPrimaryX).stop_cleanly();
    cluster.run(100);
    cluster.release(lock);
    return commits_without_abort(cluster, client);
  });
}

TEST_CASE("locks: a primary hands over after the outcome", "[sim][stories]") {
  tell("transactions: a handover ignores a prepare record", [] {
    ScriptedCluster cluster;
    Connection& client = cluster.connect();
    const Epoch epoch = cluster.partition_epoch("x").epoch;
    const Hold& apply = cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    client.send(kIncrementXY);
    cluster.await(apply);
    cluster.world().machine(kPrimaryX).stop_cleanly();
    cluster.run(150);
    if (cluster.partition_epoch("x").epoch != epoch) return false;
    cluster.release(apply);
    cluster.run(150);
    return cluster.partition_epoch("x").epoch > epoch && client.replies() == "1 1";
  });
}

TEST_CASE("locks: a move waits for a vote, but not for ever", "[sim][stories]") {
  tell("transactions: a transfer ignores locks", [] {
    ScriptedCluster cluster;
    // The planner may move partition 0 too, so the batch is from an epoch that outlasts this test.
    cluster.inject(kSequencer, kPrimaryX,
                   data::BatchStep{.where = cluster.partition_epoch("x"),
                                   .batch = data::batch_id(Epoch{1'000}, 1),
                                   .action = data::LockStep{.keys = {{.name = "x"}}}});
    const Epoch moving{raw(cluster.partition_epoch("x").epoch) + 1};
    cluster.begin_move("x", {kReplica1, kReplica2, kCoordinator});
    cluster.run(1'000);
    const bool has_waited = cluster.partition_epoch("x").epoch == moving;
    cluster.run(2'000);
    return has_waited && cluster.partition_epoch("x").epoch > moving;
  });
}

}  // namespace
}  // namespace quoris::sim::stories::locks_test

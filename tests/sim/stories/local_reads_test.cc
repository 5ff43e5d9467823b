// When a node may answer a read from its own replica: docs/internals/reads.md, "Local reads".
#include <catch2/catch.hpp>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/units.h"
#include "cluster/data/transport/pipe.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::local_reads_test {
namespace {

constexpr std::string_view kQueueOverflow = "data: a send queue overflows";
// An fsync of this duration outlasts the next few steps of a story.
constexpr uint64_t kSlowDiskUs = 10 * kSettleMs * kUsPerMs;

// The keys x and y are "old". The reader's node has a replica of both, and is primary of neither.
struct Fixture {
  explicit Fixture(const Setup& setup = {}) : cluster(setup) {
    writer.expect("SET x old", "OK");
    writer.expect("SET y old", "OK");
    cluster.run();
  }

  // Sends a pipeline that begins with a read of x, and returns its replies. `meanwhile` runs after
  // y's primary has confirmed the barrier, and before x's primary hears from the reader's node.
  // That node's replica of y gets the resulting changes only after its replica of x.
  std::string read_while_y_lags(const std::vector<std::string>& pipeline,
                                const std::function<void()>& meanwhile) {
    const Hold& first_read =
        cluster.hold<data::MapCheckRequest, data::Request>(kReplica1, {kPrimaryX});
    const Hold& change = cluster.hold<data::Change>(kPrimaryY, {kReplica1});
    reader.send_pipeline(pipeline);
    meanwhile();
    cluster.release(first_read);
    cluster.release(change);
    return reader.replies();
  }

  // A client that has seen the new x must see the new y from then on.
  void write_y_then_x() {
    writer.expect("SET y new", "OK");
    writer.expect("SET x new", "OK");
  }

  // Reads x, and ends the hold once a local read would have been answered.
  std::string read_x_during(const Hold& hold) {
    reader.send("GET x");
    cluster.release(hold);
    return reader.replies();
  }

  // Writes x, and returns true if a read of x waits. REQUIRES: the write can't reach a quorum.
  bool read_waits_for_commit() {
    writer.send("SET x new");
    reader.send("GET x");
    if (writer.has_reply()) FAIL("the write was answered");
    if (!reader.has_reply()) return true;
    if (reader.replies() != "new") FAIL("the write has not reached the reader's replica");
    return false;
  }

  ScriptedCluster cluster;
  Connection& writer = cluster.connect(kSequencer);
  Connection& reader = cluster.connect(kReplica1);
};

// --- confirming a barrier -----------------------------------------------------------------------

TEST_CASE("local reads: a lagging replica waits for its primary to confirm a new barrier",
          "[sim][stories]") {
  const auto story = [] {
    Fixture f;
    f.reader.expect("GET x", "old");
    const Hold& change = f.cluster.hold<data::Change>(kPrimaryX, {kReplica1});
    f.writer.expect("SET x new", "OK");
    return f.read_x_during(change) == "new";
  };
  tell("reads: any majority confirms a barrier", story);
  tell("reads: a barrier covers later input", story);
}

TEST_CASE("local reads: a deposed primary does not read its stale replica", "[sim][stories]") {
  tell("reads: a primary confirms its own barrier", [] {
    Fixture f;
    Connection& client = f.cluster.connect(kPrimaryX);
    f.cluster.with_network_partition({kPrimaryX}, [&] {
      f.cluster.set_primary("x", kReplica2);
      f.writer.expect("SET x new", "OK");
      // A primary opens no barrier for a single read.
      client.send_pipeline({"GET x", "GET x"});
    });
    return client.replies() == "new, new";
  });
}

// --- which reads a barrier covers ---------------------------------------------------------------

TEST_CASE("local reads: a read sees the transaction before it in its pipeline", "[sim][stories]") {
  tell("reads: a barrier outlives a transaction", [] {
    Fixture f;
    const Hold& prepare_record = f.cluster.hold<data::Change>(kPrimaryX, {kReplica1});
    // PING pauses the pipeline until the transaction has ended.
    f.reader.send_pipeline({"GET x", "MSET x new y new", "PING", "GET x"});
    f.cluster.release(prepare_record);
    return f.reader.replies() == "old, OK, PONG, new";
  });
}

TEST_CASE("local reads: reads with strict order never go back in time", "[sim][stories]") {
  tell("reads: a strict read ignores a newer read before it", [] {
    Fixture f;
    return f.read_while_y_lags({"GET x", "GET y"}, [&] { f.write_y_then_x(); }) == "new, new";
  });
}

TEST_CASE("local reads: a read is not older than the split read before it", "[sim][stories]") {
  tell("reads: a split read ignores changes that are newer than its barrier", [] {
    Fixture f(with_relaxed_order({.settings = {{"appendfsync", "everysec"}}}));
    return f.read_while_y_lags({"MGET x z", "GET y"}, [&] { f.write_y_then_x(); }) ==
           "new nil, new";
  });
}

TEST_CASE("local reads: a split read shows a state that has existed", "[sim][stories]") {
  tell("reads: a split read ignores changes that are newer than its barrier", [] {
    Fixture f(with_relaxed_order({.settings = {{"appendfsync", "everysec"}}}));
    return f.read_while_y_lags({"MGET x y"}, [&] { f.write_y_then_x(); }) == "new new";
  });
}

TEST_CASE("local reads: with `never`, a split read may show newer changes", "[sim][stories]") {
  Fixture f({.settings = {{"atomic-multi-key-commands", "never"}, {"strict-order", "no"}}});
  CHECK(f.read_while_y_lags({"MGET x y"}, [&] { f.write_y_then_x(); }) == "new old");
}

// --- stable replicas ----------------------------------------------------------------------------

TEST_CASE("local reads: a replica that was readable hides an uncommitted write", "[sim][stories]") {
  tell("reads: a replica stays readable after a change", [] {
    Fixture f({.settings = {{"appendfsync", "always"}}});
    // The first read fetches the primary's acknowledgement, and the second marks the replica.
    f.reader.expect("GET x", "old");
    f.reader.expect("GET x", "old");
    f.cluster.set_disk_latency(kPrimaryX, kSlowDiskUs);
    f.cluster.hold<data::Change>(kPrimaryX, {kReplica2});
    return f.read_waits_for_commit() && f.reader.replies() == "new";
  });
}

TEST_CASE("local reads: a replica that awaits a resync is not read", "[sim][stories]") {
  tell("reads: a replica that is out of sync is read", [] {
    Fixture f;
    const Hold& notice = f.cluster.hold<data::ChangesDropped>(kPrimaryX, {kReplica1});
    // The primary serves the reader's node first, so only that node loses the change.
    f.cluster.with_fault_point_once(kQueueOverflow, [&] { f.writer.expect("SET x new", "OK"); });
    return f.read_x_during(notice) == "new";
  });
}

TEST_CASE("local reads: a confirmation that overtakes a dropped change allows no read",
          "[sim][stories]") {
  tell("reads: dropped changes are not noticed", [] {
    Fixture f({.tiny_limit = data::kStalledSendPoint});
    const Hold& notice = f.cluster.hold<data::ChangesDropped>(kPrimaryX, {kReplica1});
    // The queue for the reader's node overflows while it has the change and the confirmation.
    f.cluster.with_fault_point_once(data::kStalledSendPoint, [&] {
      f.writer.expect("SET x new", "OK");
      f.reader.send("GET x");
      f.cluster.await(notice);
    });
    f.cluster.run();
    f.cluster.release(notice);
    return f.reader.replies() == "new";
  });
}

TEST_CASE("local reads: an old primary's acknowledgement commits no write of the new one",
          "[sim][stories]") {
  tell("reads: a primary's acknowledgement outlives its epoch", [] {
    Fixture f({.settings = {{"appendfsync", "everysec"}}});
    f.reader.expect("GET x", "old");
    // The reader's node learns that the primary has logged a change, which no replica ever gets.
    for (const Role node : kReplicas) f.cluster.hold<data::PositionReport>(node, {kPrimaryX});
    f.cluster.with_fault_point(kQueueOverflow,
                               [&] { f.writer.expect("CONSISTENCY ONE SET x lost", "OK"); });
    // The next primary reuses that change number, before its disk has synced anything of the epoch.
    const Hold& takeover = f.cluster.hold<data::PositionReport>(kReplica1, {kReplica2});
    f.cluster.kill({kPrimaryX});
    f.cluster.set_primary("x", kReplica2);
    f.cluster.set_disk_latency(kReplica2, kSlowDiskUs);
    f.cluster.release(takeover);
    return f.read_waits_for_commit() && f.reader.replies() == "new";
  });
}

TEST_CASE("local reads: a moving replica hides a write that the future replicas lack",
          "[sim][stories]") {
  tell("reads: a replica is stable during a move", [] {
    Fixture f;
    const Roles added = {kSequencer, kPrimaryY};
    const Hold& resync = f.cluster.hold<data::InSync>(kPrimaryX, added);
    f.cluster.begin_move("x", {kPrimaryX, kSequencer, kPrimaryY});
    const Hold& change = f.cluster.hold<data::Change>(kPrimaryX, added);
    bool has_waited = false;
    // The future replicas join the quorum, but the move can't end without the Raft leader.
    f.cluster.with_network_partition({kCoordinator}, [&] {
      f.cluster.release(resync);
      has_waited = f.read_waits_for_commit();
      f.cluster.release(change);
    });
    return has_waited && f.reader.replies() == "new";
  });
}

// --- unstable replicas --------------------------------------------------------------------------

// The reader's replica has x = "new", which no other log has for `disk_us`. Its requests are held.
struct Uncommitted : Fixture {
  explicit Uncommitted(uint64_t disk_us) : Fixture({.settings = {{"appendfsync", "always"}}}) {
    reader.expect("MGET x y", "old old");  // makes the node record changes
    writer.expect("SET a committed", "OK");
    cluster.run();
    cluster.set_disk_latency(kPrimaryX, disk_us);
    cluster.hold<data::Change>(kPrimaryX, {kReplica2});
    requests = &cluster.hold<data::Request, data::ReplicaReadRequest>(kReplica1, {kPrimaryX});
    writer.send("SET x new");
  }

  const Hold* requests = nullptr;
};

TEST_CASE("local reads: an unstable replica answers at once only for unchanged keys",
          "[sim][stories]") {
  tell("reads: all keys of an unstable replica count as committed", [] {
    Uncommitted f(kSlowDiskUs);
    f.reader.send_pipeline({"GET a", "GET a"});
    REQUIRE(f.reader.has_reply());
    REQUIRE(f.reader.replies() == "committed, committed");
    f.reader.send("GET x");
    return !f.reader.has_reply();
  });
}

TEST_CASE("local reads: the reply for a changed key waits for the commit", "[sim][stories]") {
  tell("reads: a held reply leaves before the commit", [] {
    Uncommitted f(3 * kSettleMs * kUsPerMs);
    f.reader.send("GET x");
    return !f.reader.has_reply() && f.reader.replies() == "new" && !f.requests->has_matched;
  });
}

TEST_CASE("local reads: a held read goes to the primary if the commit is late", "[sim][stories]") {
  tell("reads: a held reply is sent when its wait fails", [] {
    Uncommitted f(kSlowDiskUs);
    f.reader.send("GET x");
    f.cluster.run(4 * kSettleMs);
    if (f.reader.has_reply()) return false;
    f.cluster.release(*f.requests);
    return f.reader.replies() == "new";
  });
}

// --- transactions -------------------------------------------------------------------------------

TEST_CASE("local reads: a read sees a transaction that is answered but not applied",
          "[sim][stories]") {
  tell("reads: a replica with a prepare record is read", [] {
    Fixture f;
    const Hold& apply = f.cluster.hold<data::ApplyStep>(kSequencer, {kPrimaryX});
    f.writer.expect("MSET x new y new", "OK");
    return f.read_x_during(apply) == "new";
  });
}

TEST_CASE("local reads: a split read never shows half of a transaction", "[sim][stories]") {
  tell("reads: a split read ignores changes that are newer than its barrier", [] {
    Fixture f(with_relaxed_order({.settings = {{"appendfsync", "everysec"}}}));
    return f.read_while_y_lags({"MGET x y"}, [&] { f.writer.expect("MSET x new y new", "OK"); }) ==
           "new new";
  });
}

// --- a connection's own writes ------------------------------------------------------------------

TEST_CASE("local reads: a read sees the write before it in its pipeline", "[sim][stories]") {
  tell("reads: a local read overtakes its lane", [] {
    Fixture f(with_relaxed_order());
    // A GET would join the write in a bundle.
    f.reader.send_pipeline({"GET x", "SET x new", "MGET x"});
    return f.reader.replies() == "old, OK, new";
  });
}

TEST_CASE("local reads: a read sees the hint before it in its pipeline", "[sim][stories]") {
  tell("reads: a local read overtakes a hint", [] {
    Fixture f;
    // A node stores hints only once it has heard from all members.
    f.cluster.run(2 * member::timing().hint_floor_interval_us / kUsPerMs);
    f.reader.expect("CONSISTENCY READ QUORUM WRITE ANY", "OK");
    f.reader.send_pipeline({"GET x", "SET x new", "GET x"});
    return f.reader.replies() == "old, OK, new";
  });
}

TEST_CASE("local reads: an uncertain write does not run after a later read", "[sim][stories]") {
  tell("reads: a local read follows an uncertain write", [] {
    constexpr uint64_t kTimeoutMs = 1'500;
    constexpr size_t kWritesInWindow = 16;
    Fixture f(with_relaxed_order({.settings = {{"request-timeout", std::to_string(kTimeoutMs)}},
                                  .tiny_limit = "overload: a tiny window"}));
    const Hold& writes = f.cluster.hold<data::Request>(kReplica1, {kPrimaryX});
    // The writes fill the window, so the last read keeps its barrier until they time out.
    std::vector<std::string> pipeline(kWritesInWindow + 2, "SET x new");
    // Another slot of the same partition keeps them out of bundles.
    for (size_t i = 0; i < pipeline.size(); i += 2) pipeline[i] = "SET a new";
    pipeline.front() = pipeline.back() = "GET x";
    f.reader.send_pipeline(pipeline);
    f.cluster.run(kTimeoutMs + kSettleMs);
    f.cluster.release(writes);
    f.writer.expect("GET x", "new");
    return f.reader.replies().ends_with("-UNCERTAIN, new");
  });
}

// --- expiry and eviction ------------------------------------------------------------------------

TEST_CASE("local reads: a key whose TTL was removed in time never appears expired",
          "[sim][stories]") {
  tell("reads: a local read decides on expiry", [] {
    Fixture f;
    f.writer.expect("PEXPIRE y " + std::to_string(kSettleMs * 3 / 2), "1");
    const auto persist_and_pass_expiry = [&] {
      f.writer.expect("PERSIST y", "1");
      f.cluster.run();
    };
    return f.read_while_y_lags({"GET x", "GET y"}, persist_and_pass_expiry) == "old, old";
  });
}

TEST_CASE("local reads: a read counts for the primary's eviction policy", "[sim][stories]") {
  tell("reads: the primary never hears of local reads", [] {
    Fixture f({.settings = {{"maxmemory-policy", "allkeys-lfu"}}});
    // The first scan of a replica sends all its access clocks anyway.
    f.cluster.run(member::timing().access_scan_interval_us / kUsPerMs + kSettleMs);
    f.writer.expect("OBJECT FREQ x", "5");
    f.reader.expect("GET x", "old");
    f.cluster.run();
    return f.writer.ask("OBJECT FREQ x") == "6";
  });
}

TEST_CASE("local reads: a read resets the idle time without an eviction policy", "[sim][stories]") {
  Fixture f;
  // The first keys use up the budget of a tick, so that only a scan reports the last ones.
  std::vector<std::string> keys;
  std::vector<std::string> reads;
  for (char last = 'a'; last <= 'z'; ++last) {
    keys.push_back("{x}" + std::string(1'000, last));
    f.writer.expect("SET " + keys.back() + " v", "OK");
    reads.push_back("GET " + keys.back());
  }
  f.cluster.run(5'000);
  const Hold& requests = f.cluster.hold<data::Request>(kReplica1, {kPrimaryX});
  f.reader.send_pipeline(reads);
  f.cluster.run(member::timing().access_scan_interval_us / kUsPerMs + kSettleMs);
  CHECK_FALSE(requests.has_matched);
  for (const std::string& key : keys) CHECK(std::stoi(f.writer.ask("OBJECT IDLETIME " + key)) < 4);
  CHECK(std::stoi(f.writer.ask("OBJECT IDLETIME x")) >= 5);
}

}  // namespace
}  // namespace quoris::sim::stories::local_reads_test

// Which open changes a primary's read waits for: docs/internals/reads.md, "Reads at the primary".
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "base/units.h"
#include "sim/check/replication_checker.h"
#include "sim/cluster_looks.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::primary_reads_test {
namespace {

constexpr uint64_t kTimeoutMs = 1'500;

// The keys x and a share a partition, and are "old". The writer is connected to its primary.
struct Fixture {
  explicit Fixture(Role reader_at = kPrimaryX) : reader(cluster.connect(reader_at)) {
    writer.expect("MGET x y", "nil nil");  // makes the node record changes
    writer.expect("SET x old", "OK");
    writer.expect("SET a old", "OK");
    cluster.run();
  }

  // No change is committed for the next few steps, but the replicas still confirm the epoch.
  void slow_down_disks() {
    for (const Role node : {kPrimaryX, kReplica1, kReplica2})
      cluster.set_disk_latency(node, 20 * kSettleMs * kUsPerMs);
  }

  // No change is committed until the hold ends. The reader relies on the primary's lease meanwhile.
  const Hold& hold_changes() {
    reader.expect("CONSISTENCY STRONG", "OK");
    return cluster.hold<data::Change>(kPrimaryX, kReplicas);
  }

  ScriptedCluster cluster{
      {.settings = {{"appendfsync", "always"}, {"request-timeout", std::to_string(kTimeoutMs)}}}};
  Connection& writer = cluster.connect(kPrimaryX);
  Connection& reader;
};

TEST_CASE("primary reads: only a read of a changed key waits for the fsync", "[sim][stories]") {
  tell("reads: a primary's read passes an open change of its key", [] {
    Fixture f;
    f.slow_down_disks();
    f.writer.send("SET x new");
    f.reader.send_pipeline({"GET a", "SETNX a other", "MULTI", "STRLEN a", "EXEC"});
    REQUIRE(f.reader.replies() == "old, 0, OK, QUEUED, 3");
    REQUIRE_FALSE(f.writer.has_reply());
    f.reader.send("GET x");
    return !f.reader.has_reply() && f.reader.replies() == "new";
  });
}

TEST_CASE("primary reads: a command waits if it may read other keys, or reads at ALL",
          "[sim][stories]") {
  const std::string command =
      GENERATE("EVAL \"return redis.call('GET', 'a')\" 1 a", "CONSISTENCY ALL GET a");
  CAPTURE(command);
  Fixture f(GENERATE(kPrimaryX, kCoordinator));
  f.slow_down_disks();
  f.writer.send("SET x new");
  f.reader.send(command);
  CHECK_FALSE(f.reader.has_reply());
  CHECK(f.reader.replies() == "old");
}

TEST_CASE("primary reads: an EXEC waits for the change that makes it fail", "[sim][stories]") {
  tell("reads: an EXEC passes a change of a watched key", [] {
    Fixture f;
    f.writer.expect("SET {a}watched old", "OK");
    f.reader.expect("WATCH {a}watched", "OK");
    f.reader.expect("MULTI", "OK");
    f.reader.expect("GET a", "QUEUED");
    f.slow_down_disks();
    f.writer.send("SET {a}watched new");
    f.reader.send("EXEC");
    return !f.reader.has_reply() && f.reader.replies() == "nil";
  });
}

TEST_CASE("primary reads: a forwarded read waits only for changes of its key", "[sim][stories]") {
  Fixture f(kCoordinator);
  f.slow_down_disks();
  f.writer.send("SET x new");
  f.reader.expect("GET a", "old");
  REQUIRE_FALSE(f.writer.has_reply());
  f.reader.send("GET x");
  CHECK_FALSE(f.reader.has_reply());
  CHECK(f.reader.replies() == "new");
}

// Returns true if the reply waits while the primary's map checks are held.
bool needs_map_check(Role reader_at, const std::string& command, const Setup& setup = {}) {
  ScriptedCluster cluster(setup);
  Connection& reader = cluster.connect(reader_at);
  reader.expect("HSET x field 1", "1");
  cluster.run();
  cluster.hold<data::MapCheckRequest>(kPrimaryX, {kReplica1, kReplica2, kSequencer, kPrimaryY});
  reader.send(command);
  return !reader.has_reply();
}

TEST_CASE("primary reads: the request of a replica confirms the epoch", "[sim][stories]") {
  for (const std::string command : {"TTL x", "HKEYS x", "HSCAN x 0", "HSETNX x field 2",
                                    "EVAL \"return redis.call('HLEN', 'x')\" 1 x"}) {
    CAPTURE(command);
    CHECK_FALSE(needs_map_check(kReplica1, command));
  }
  tell("reads: any sender confirms the epoch",
       [] { return needs_map_check(kCoordinator, "TTL x"); });
  CHECK(needs_map_check(kPrimaryX, "TTL x"));
  CHECK(needs_map_check(kReplica1, "CONSISTENCY ALL TTL x"));
  CHECK(needs_map_check(
      kReplica1, "TTL x",
      {.replicas = {{"x", {kPrimaryX, kReplica1, kReplica2, kSequencer, kPrimaryY}}},
       .replication_factor = 5}));
}

TEST_CASE("primary reads: the checker reports a sender that knew a later epoch", "[sim][stories]") {
  const bool knew_later = GENERATE(false, true);
  ScriptedCluster cluster;
  World& world = cluster.world();
  data::Request request;
  request.where = cluster.partition_epoch("x");
  const PartitionIndex index = request.where.partition;
  const topology::Partition entry = entry_in(*newest_map(world), index);
  cluster.set_primary("x", kReplica2);
  cluster.run(1'000);

  Losses losses(world, {});
  ReplicationChecker checker(world, losses);
  Machine& sender = world.machine(kReplica1);
  static_cast<Observer&>(checker).on_turn(sender);
  request.id = replicator_of(sender)->coordinator().last_id() + (knew_later ? 1 : 0);

  // The deposed primary answers the request as if nothing had happened.
  data::Watcher& watcher = *data::Watcher::installed;
  const NodeNumber number = sender.member()->number();
  watcher.on_request({.node = number, .boot = sender.member()->boot()}, request);
  watcher.on_reply(index, entry,
                   {.read = watcher.on_read(entry.primary.node), .confirmer = number});
  CAPTURE(checker.complaints());
  const auto is_about_epoch = [](const std::string& text) { return text.contains("can vouch"); };
  CHECK(std::ranges::any_of(checker.complaints(), is_about_epoch) == knew_later);
}

TEST_CASE("primary reads: a replica's SCAN needs no map check of either node", "[sim][stories]") {
  ScriptedCluster cluster({.is_unsplit = true});
  Connection& reader = cluster.connect(kReplica1);
  reader.expect("HSET x field 1", "1");
  reader.expect("EXPIRE x 1000", "1");
  cluster.run();
  cluster.hold<data::MapCheckRequest>(kSequencer, kReplicas);
  cluster.hold<data::MapCheckRequest>(kReplica1, {kSequencer, kReplica2});
  for (const std::string command : {"SCAN 0", "HSCAN x 0", "TTL x", "HKEYS x",
                                    "EVAL_RO \"return redis.call('HLEN', 'x')\" 0"}) {
    CAPTURE(command);
    reader.send(command);
    REQUIRE(reader.has_reply());
    CHECK_FALSE(reader.replies().starts_with('-'));
  }
}

bool is_write_retried(Role reader_at) {
  Fixture f(reader_at);
  const Hold& changes = f.hold_changes();
  f.reader.send("SET x new");
  f.reader.send("GET a");
  f.cluster.set_primary("x", kReplica1);
  f.cluster.release(changes);
  return f.reader.replies() == "OK, old";
}

TEST_CASE("primary reads: a write in front of a read is retried after a failover",
          "[sim][stories]") {
  tell("reads: a primary's read passes its own write", [] { return is_write_retried(kPrimaryX); });
}

TEST_CASE("primary reads: a write in front of a forwarded read is retried", "[sim][stories]") {
  tell("reads: a forwarded read passes its own write",
       [] { return is_write_retried(kCoordinator); });
}

bool is_uncertain_write_settled(Role reader_at) {
  Fixture f(reader_at);
  const Hold& changes = f.hold_changes();
  f.reader.expect("SET x new", "-UNCERTAIN");
  f.reader.send("GET a");
  const bool has_waited = !f.reader.has_reply();
  f.cluster.release(changes);
  return has_waited && f.reader.replies() == "old";
}

TEST_CASE("primary reads: a read of any key settles an uncertain write", "[sim][stories]") {
  tell("reads: a primary's read passes an uncertain write",
       [] { return is_uncertain_write_settled(kPrimaryX); });
}

TEST_CASE("primary reads: a forwarded read settles an uncertain write", "[sim][stories]") {
  tell("reads: a forwarded read passes an uncertain write",
       [] { return is_uncertain_write_settled(kCoordinator); });
}

}  // namespace
}  // namespace quoris::sim::stories::primary_reads_test

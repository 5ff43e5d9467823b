// Reads of several partitions at a node without replicas:
// docs/internals/reads.md, "Snapshot reads".
#include <catch2/catch.hpp>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::snapshot_reads_test {
namespace {

struct Fixture {
  Fixture() {
    writer.expect("SET x old", "OK");
    writer.expect("SET y old", "OK");
  }

  // The read reaches y first. Then `change_y` runs, x becomes "new", and the read reaches x.
  std::string read_around(const std::function<void()>& change_y,
                          const std::string& read = "MGET x y") {
    const Hold& part = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    reader.send(read);
    change_y();
    writer.expect("SET x new", "OK");
    cluster.release(part);
    return reader.replies();
  }

  ScriptedCluster cluster{{.settings = {{"enable-debug-command", "yes"}}}};
  Connection& writer = cluster.connect(kSequencer);
  Connection& reader = cluster.connect();
};

TEST_CASE("snapshot reads: a write between two parts repeats the read", "[sim][stories]") {
  const auto [read, reply] = GENERATE(table<std::string, std::string>({
      {"MGET x y", "new nil"},
      {"MGET x z y", "new nil nil"},  // batched
      {"CONSISTENCY ALL MGET x y", "new nil"},
      {"EXISTS x y", "1"},
  }));
  tell("reads: a split read ignores its validation", [read = read, reply = reply] {
    Fixture f;
    f.writer.expect("DEL x", "1");
    f.cluster.hold<data::Request>(kCoordinator, {kSequencer});
    return f.read_around([&] { f.writer.expect("DEL y", "1"); }, read) == reply;
  });
}

TEST_CASE("snapshot reads: pipelined reads never go back in time", "[sim][stories]") {
  const std::string pipeline = GENERATE("GET x\nGET y", "MGET x\nMGET y");
  tell("reads: a run ignores its validation", [&pipeline] {
    Fixture f;
    const Hold& part = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
    const size_t end = pipeline.find('\n');
    f.reader.send_pipeline({pipeline.substr(0, end), pipeline.substr(end + 1)});
    f.writer.expect("SET y new", "OK");
    f.writer.expect("SET x new", "OK");
    f.cluster.release(part);
    return f.reader.replies() == "new, new";
  });
}

TEST_CASE("snapshot reads: pipelined reads take no locks", "[sim][stories]") {
  Fixture f;
  f.reader.send_pipeline({"GET x", "MGET y z x", "STRLEN y", "EXISTS x y z", "GETRANGE x 1 2"});
  CHECK(f.reader.replies() == "old, old nil old, 3, 2, ld");
  CHECK(f.reader.ask("MGET x y") == "old old");
  CHECK(f.writer.info_field("transaction_requests") == 0);
  f.reader.send_pipeline({"GET x", "LLEN y", "GET y"});
  CHECK(f.reader.replies() == "old, -WRONGTYPE, old");
}

TEST_CASE("snapshot reads: TRACE shows a run, and a batched read", "[sim][stories]") {
  Fixture f;
  f.reader.send_pipeline({"TRACE GET x", "GET y"});
  CHECK_THAT(f.reader.replies(), Catch::Matchers::Matches("old .*route: read run.*, old"));
  // The keys x and z are in two partitions of one primary.
  const std::string batched = f.reader.ask("TRACE MGET x z");
  CHECK_THAT(batched, Catch::Matchers::Matches("old nil .*route: snapshot.*execution finished.*"));
  CHECK(batched.find("forwarded to") == batched.rfind("forwarded to"));
}

TEST_CASE("snapshot reads: with `never`, a read takes one round", "[sim][stories]") {
  Fixture f;
  f.reader.expect("CONSISTENCY ORDER RELAXED", "OK");
  f.reader.expect("CLUSTER CONFIG LOCAL atomic-multi-key-commands never", "OK");
  const auto write_y = [&] { f.writer.expect("SET y new", "OK"); };
  CHECK(f.read_around(write_y, GENERATE("MGET x y", "MGET x y x")).starts_with("new old"));
  f.reader.send_pipeline({"MGET x y", "SET x 1", "MGET x y", "SET y 2", "MGET x y", "SET x 3",
                          "MGET x y", "SET y 4", "MGET x y", "MSET x 5 y 5"});
  CHECK(f.reader.replies() == "new new, OK, 1 new, OK, 1 2, OK, 3 2, OK, 3 4, OK");
  CHECK(f.writer.info_field("transaction_requests") == 0);
}

TEST_CASE("snapshot reads: with `never`, a primary still confirms its epoch", "[sim][stories]") {
  Fixture f;
  f.reader.expect("CLUSTER CONFIG LOCAL atomic-multi-key-commands never", "OK");
  const Hold& check = f.cluster.hold<data::MapCheckRequest>(kPrimaryX, kReplicas);
  f.reader.send("MGET x z y");
  CHECK_FALSE(f.reader.has_reply());
  f.cluster.release(check);
  CHECK(f.reader.replies() == "old nil old");
}

TEST_CASE("snapshot reads: a flush changes every key", "[sim][stories]") {
  tell("reads: a flush changes no key", [] {
    Fixture f;
    return f.read_around([&] { f.writer.expect("FLUSHALL", "OK"); }) == "new nil";
  });
}

TEST_CASE("snapshot reads: a key that expires has changed", "[sim][stories]") {
  tell("reads: validation ignores expiry", [] {
    Fixture f;
    f.cluster.connect(kPrimaryY).expect("DEBUG SET-ACTIVE-EXPIRE 0", "OK");
    f.writer.expect("PEXPIRE y " + std::to_string(kSettleMs * 3 / 2), "1");
    return f.read_around([&] { f.cluster.run(); }) == "new nil";
  });
}

TEST_CASE("snapshot reads: a stamp means nothing to the next primary", "[sim][stories]") {
  tell("reads: another primary validates a stamp", [] {
    Fixture f;
    // A batched read ends with any epoch, and strict order always batches.
    f.reader.expect("CONSISTENCY ORDER RELAXED", "OK");
    // The first primary's marks get ahead of the second one's. A bundle would make only one.
    f.reader.expect("MGET x y", "old old");
    f.writer.send_pipeline(std::vector<std::string>(200, "CONSISTENCY QUORUM SET y old"));
    f.writer.replies();
    f.cluster.hold<data::ReplicaReadRequest>(kCoordinator, {kReplica1});
    const auto write_and_move = [&] {
      f.writer.expect("SET y new", "OK");
      f.cluster.set_primary("y", kReplica2);
    };
    return f.read_around(write_and_move) == "new new";
  });
}

TEST_CASE("snapshot reads: replicas answer for a silent primary", "[sim][stories]") {
  Fixture f;
  f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX, kSequencer});
  CHECK(f.reader.ask("MGET x z y") == "old nil old");
}

TEST_CASE("snapshot reads: the third attempt runs at the sequencer", "[sim][stories]") {
  Fixture f;
  // Strict order always batches, and a batched read would not outlast these holds.
  f.reader.expect("CONSISTENCY ORDER RELAXED", "OK");
  const Hold& first = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  f.reader.send("TRACE MGET x y");
  f.writer.expect("SET y 1", "OK");
  const Hold& validation = f.cluster.hold<data::Answer>(kPrimaryY, {kCoordinator});
  f.cluster.release(first);
  const Hold& second = f.cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  f.cluster.release(validation);
  f.writer.expect("SET y 2", "OK");
  f.cluster.release(second);
  CHECK_THAT(
      f.reader.replies(),
      Catch::Matchers::Matches(
          "old 2 .*route: snapshot.*validation.*validation.*the sequencer.*nothing to commit.*"));
}

// A slow cluster that rebalances has some partition in a takeover at any moment.
TEST_CASE("snapshot reads: a read succeeds while takeovers overlap", "[sim][stories]") {
  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  client.expect("MSET x 1 y 1", "OK");
  std::vector<const Hold*> reports;
  const auto switch_takeover_to = [&](std::string_view key, Role primary) {
    const std::vector<const Hold*> earlier = std::exchange(reports, {});
    for (const Role replica : kReplicas)
      reports.push_back(&cluster.hold<data::PositionReport>(replica, {primary}));
    cluster.set_primary(key, primary);
    for (const Hold* const report : earlier) cluster.release(*report);
  };
  switch_takeover_to("x", kPrimaryX);
  client.send("EXISTS x y");
  for (int round = 0; round < 50 && !client.has_reply(); ++round) {
    switch_takeover_to("y", kPrimaryY);
    switch_takeover_to("x", kPrimaryX);
  }
  CHECK(client.replies() == "2");
}

}  // namespace
}  // namespace quoris::sim::stories::snapshot_reads_test

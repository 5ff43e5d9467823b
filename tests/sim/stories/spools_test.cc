// The journal of many partitions: docs/journal.md, "Many partitions".
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "sim/clients/sim_follower.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::spools_test {
namespace {

// Ticks and the disk backlog ask the journal's owner, whose answers would spread its clock.
Setup quiet_setup() { return {.settings = {{"hz", "1"}, {"repl-backlog-disk-size", "0"}}}; }

struct Followed {
  explicit Followed(const Setup& setup = quiet_setup()) : cluster(setup) {
    follower.set_listener([this](const SimFollower::Commands& commands) {
      for (const auto& words : commands) {
        if (words[0] == "SET") values += words[2].front();
        if (words[0] == "PING") ++pings;
      }
    });
    // The next PING, which is a change of partition 0, is then far away.
    await_pings(1);
  }

  void await_pings(int count) {
    pings = 0;
    cluster.run_until("a PING", [&] {
      if (!follower.is_connected()) follower.connect(kCoordinator);
      follower.poll();
      return pings >= count;
    });
  }

  // Returns true if the follower got SETs with these first bytes, and no second full copy.
  bool gets(std::string_view expected) {
    await_pings(2);
    UNSCOPED_INFO("the follower got " << values << ", full copies: " << follower.full_copies());
    return values == expected && follower.full_copies() == 1 && follower.problems().empty();
  }

  void advance_clock(Role node) {
    server::Node& own = *cluster.world().machine(node).node();
    static_cast<void>(own.storage().store().versions().next(own.runtime().now_ms() + 5'000));
  }

  // Stalls the next round at this primary. A round would spread the clocks.
  const Hold& stall_round(Role at) {
    const Hold& query = cluster.hold<data::Request>(kSequencer, {at});
    cluster.await(query);
    cluster.run(5);
    return query;
  }

  ScriptedCluster cluster;
  Connection& client = cluster.connect();
  SimFollower follower{cluster.world()};
  std::string values;
  int pings = 0;
};

TEST_CASE("spools: a client's writes keep their order although a clock is ahead",
          "[sim][stories]") {
  tell("spools: requests carry no clock", [] {
    Followed site;
    const Hold& round = site.stall_round(kPrimaryY);
    site.advance_clock(kPrimaryX);
    site.client.expect("SET x 1", "OK");
    site.client.expect("SET y 2", "OK");
    site.cluster.release(round);
    return site.gets("12");
  });
}

bool keeps_key_order(Role ahead) {
  Followed site;
  Connection& local = site.cluster.connect(kPrimaryY);
  const Hold& round = site.stall_round(kPrimaryX);
  // The mutations and the keys' versions must not carry the clock by themselves.
  if (ahead == kPrimaryY) site.advance_clock(ahead);
  local.expect("SET y 1", "OK");
  if (ahead == kPrimaryY) local.expect("DEL y", "1");
  const Hold& prepare = site.cluster.hold<data::PrepareStep>(kSequencer, {kPrimaryY});
  site.client.send("MSET b 2 y 2");
  if (ahead == kSequencer) site.advance_clock(ahead);
  site.cluster.release(prepare);
  local.expect("SET y 3", "OK");
  site.cluster.release(round);
  return site.gets("1223");
}

TEST_CASE("spools: a transaction lies between its key's earlier and later writes",
          "[sim][stories]") {
  tell("spools: grants carry no clock", [] { return keeps_key_order(kPrimaryY); });
  tell("spools: steps carry no clock", [] { return keeps_key_order(kSequencer); });
}

TEST_CASE("spools: a follower never gets a write that a failover discards", "[sim][stories]") {
  tell("spools: uncommitted entries are merged", [] {
    Followed site;
    site.cluster.hold<data::Change>(kPrimaryX, kReplicas);
    site.client.expect("CONSISTENCY ONE SET x 1", "OK");
    site.cluster.run(300);
    site.cluster.kill({kPrimaryX});
    site.client.expect("SET x 2", "OK");
    return site.gets("2");
  });
}

TEST_CASE("spools: a round asks a new primary again", "[sim][stories]") {
  tell("spools: a round ignores a new primary", [] {
    Followed site;
    site.cluster.run(200);
    site.advance_clock(kSequencer);
    const Hold& round = site.stall_round(kPrimaryY);
    site.cluster.set_primary("x", kReplica1);
    Connection& local = site.cluster.connect(kReplica1);
    local.expect("SET x 1", "OK");
    local.expect("SET y 2", "OK");
    site.cluster.release(round);
    return site.gets("12");
  });
}

TEST_CASE("spools: a new owner repeats a round that was not committed", "[sim][stories]") {
  tell("spools: uncommitted cursors allow trimming", [] {
    Followed site;
    site.cluster.hold<data::Change>(kSequencer, kReplicas);
    site.client.expect("SET x " + std::string(5'000, '1'), "OK");
    site.cluster.run(400);
    site.cluster.kill({kSequencer});
    return site.gets("1");
  });
}

TEST_CASE("spools: unmerged writes move with their partition", "[sim][stories]") {
  Followed site;
  const Hold& round = site.stall_round(kPrimaryY);
  site.client.expect("SET x 1", "OK");
  site.cluster.begin_move("x", {kCoordinator, kSequencer, kPrimaryY});
  site.cluster.run(500);
  site.cluster.release(round);
  site.client.expect("SET x 2", "OK");
  CHECK(site.gets("12"));
}

TEST_CASE("spools: a follower continues across the split", "[sim][stories]") {
  Followed site({.is_unsplit = true});
  site.client.expect("SET x 1", "OK");
  site.cluster.begin_split();
  site.client.expect("SET y 2", "OK");
  site.cluster.await_split();
  site.client.expect("MSET x 3 y 3", "OK");
  site.client.expect("SET x 4", "OK");
  CHECK(site.gets("12334"));
}

TEST_CASE("spools: a stalled merge costs a full copy, but no write", "[sim][stories]") {
  Followed site({.settings = {{"replication-buffer-limit", "1mb"}}});
  const Hold& round = site.stall_round(kPrimaryY);
  for (int i = 0; i < 20; ++i) site.client.expect("SET x " + std::string(30'000, 'v'), "OK");
  site.client.expect("SET x last", "OK");
  site.cluster.release(round);
  site.await_pings(2);
  CHECK(site.follower.full_copies() == 2);
  CHECK(site.follower.data()->run(std::vector<std::string>{"GET", "x"}).text == "last");
}

}  // namespace
}  // namespace quoris::sim::stories::spools_test

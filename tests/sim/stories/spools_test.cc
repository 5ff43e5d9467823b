// The journal of many partitions: docs/internals/journal.md, "Many partitions".
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "cluster/member/replication.h"
#include "monitoring/table_report.h"
#include "server/storage/local_journal.h"
#include "sim/clients/sim_follower.h"
#include "sim/cluster_looks.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::spools_test {
namespace {

using Action = server::JournalRequest::Action;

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

  server::Node& node(Role role) { return *cluster.world().machine(role).node(); }

  server::JournalAnswer serve(const server::JournalRequest& request) {
    server::JournalAnswer answer = node(kSequencer).storage().journal().serve(request);
    node(kSequencer).storage().outbox().end_turn();
    return answer;
  }

  void advance_clock(Role role) {
    server::Node& own = node(role);
    static_cast<void>(own.storage().store().versions().next(own.runtime().now_ms() + 5'000));
  }

  // Slows the links from the other primaries to the journal's owner.
  void delay_answers(uint64_t ms) {
    World& world = cluster.world();
    for (const Role from : {kPrimaryX, kPrimaryY}) {
      world.network().set_quality(world.machine(from).host(), world.machine(kSequencer).host(),
                                  {.latency_us = ms * 1'000});
    }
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

TEST_CASE("spools: rounds end although epochs keep beginning", "[sim][stories]") {
  tell("spools: each new epoch prolongs a round", [] {
    Followed site;
    site.delay_answers(40);
    int writes = 0;
    for (; writes < 12; ++writes) {
      site.cluster.set_primary("x", kPrimaryX);
      site.client.expect("SET b 1", "OK");
      site.cluster.set_primary("y", kPrimaryY);
      site.cluster.set_primary("z", kPrimaryX);
    }
    site.follower.poll();
    UNSCOPED_INFO(site.values);
    return std::ssize(site.values) > writes / 2;
  });
}

TEST_CASE("spools: a busy partition catches up without batched reads", "[sim][stories]") {
  tell("spools: a busy partition gets a small share", [] {
    Followed site({.has_large_items = true});
    site.delay_answers(30);
    site.cluster.with_fault_point("data: a batched read is refused", [&] {
      for (int i = 0; i < 12; ++i) site.client.expect("SET x " + std::string(40'000, '1'), "OK");
      site.cluster.run(400);
    });
    site.follower.poll();
    return site.values.size() == 12;
  });
}

TEST_CASE("spools: a slow primary gets one request for all its partitions", "[sim][stories]") {
  tell("spools: a slow primary is asked for each partition", [] {
    Followed site;
    site.delay_answers(200);
    uint64_t crowded = 0;
    for (int i = 0; i < 30; ++i) {
      site.cluster.run();
      const auto tables = server::table_sizes(site.node(kSequencer).modules()).all();
      crowded += tables.at("open_requests").size > 2 ? 1U : 0U;
    }
    UNSCOPED_INFO(crowded);
    return crowded < 3;
  });
}

TEST_CASE("spools: merged text does not pile up for a lagging replica", "[sim][stories]") {
  tell("spools: the merge ignores a lagging replica", [] {
    Followed site({.settings = {{"replication-buffer-limit", "1mb"}}, .has_large_items = true});
    World& world = site.cluster.world();
    world.network().set_quality(world.machine(kSequencer).host(), world.machine(kReplica2).host(),
                                {.bytes_per_second = 300'000});
    for (int i = 0; i < 8; ++i) {
      site.client.expect(R"lua(EVAL "return redis.call('SET', 'x', ('v'):rep(300000))" 1 x)lua",
                         "OK");
      site.cluster.run(100);
    }
    size_t queued = 0;
    for (const auto& [node, peer] : replicator_of(world.machine(kSequencer))->peers().all()) {
      queued += peer.pipe.change_bytes();
    }
    UNSCOPED_INFO(queued);
    return queued < 1'500'000;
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
  // Without a disk backlog, writers don't wait for the merge.
  Followed site({.settings = {{"replication-buffer-limit", "1mb"}, {"repl-backlog-disk-size", "0"}},
                 .has_large_items = true});
  site.delay_answers(300);
  site.cluster.run(150);
  for (int i = 0; i < 42; ++i) site.client.expect("SET x " + std::string(30'000, 'v'), "OK");
  site.client.expect("SET x last", "OK");
  site.delay_answers(1);
  site.await_pings(2);
  CHECK(site.follower.full_copies() == 2);
  CHECK(site.follower.data()->run(std::vector<std::string>{"GET", "x"}).text == "last");
}

TEST_CASE("spools: a slow merge paces the writers, and costs no full copy", "[sim][stories]") {
  tell("pacing: writers outrun the merge", [] {
    Followed site({.settings = {{"replication-buffer-limit", "1mb"}}, .has_large_items = true});
    site.delay_answers(300);
    site.cluster.run(150);
    for (int i = 0; i < 42; ++i) site.client.expect("SET x " + std::string(30'000, 'v'), "OK");
    site.delay_answers(1);
    site.cluster.run(1'000);
    return site.gets(std::string(42, 'v'));
  });
}

TEST_CASE("spools: writers give up on a merge without progress after two seconds",
          "[sim][stories]") {
  tell("pacing: a stalled merge is waited for", [] {
    Followed site({.settings = {{"replication-buffer-limit", "1mb"}}});
    Connection& local = site.cluster.connect(kPrimaryX);
    static_cast<void>(site.stall_round(kPrimaryX));
    for (int i = 0; i < 30; ++i) {
      local.send(R"lua(EVAL "return redis.call('SET', 'x', ('v'):rep(30000))" 1 x)lua");
    }
    const auto written = [&local] { return std::ranges::count(local.unparsed(), '+'); };
    REQUIRE(written() < 30);
    site.cluster.run(2'000);
    return written() == 30;
  });
}

TEST_CASE("spools: with free memory, a stalled merge costs no full copy", "[sim][stories]") {
  tell("spools: the merge outruns the disk backlog", [] {
    Followed site({.settings = {{"memory-limit", "64gb"},
                                {"maxmemory", "192mb"},
                                {"appendfsync", "everysec"},
                                {"repl-backlog-size", "64kb"}},
                   .has_large_items = true});
    Connection& local = site.cluster.connect(kPrimaryX);
    site.delay_answers(900);
    site.cluster.run(150);
    site.follower.close();
    for (int i = 0; i < 50; ++i) {
      local.send(R"lua(EVAL "return redis.call('SET', 'x', ('v'):rep(200000))" 1 x)lua");
    }
    for (uint8_t node = 0; node < kRoles; ++node) site.cluster.set_disk_latency(Role{node}, 20'000);
    site.delay_answers(0);
    site.cluster.run(3'000);
    return site.gets(std::string(50, 'v'));
  });
}

TEST_CASE("spools: the merge pauses while its partition is handed over", "[sim][stories]") {
  tell("spools: the merge continues during a handover", [] {
    constexpr PartitionIndex kFirst{0};
    Followed site;
    const member::Replication& owner = *site.node(kSequencer).runtime().replication();
    const Hold& earlier = site.stall_round(kPrimaryY);
    site.client.expect("SET x 1", "OK");
    const Hold& round = site.cluster.hold<data::Request>(kSequencer, {kPrimaryX});
    site.cluster.release(earlier);
    site.cluster.await(round);
    site.cluster.run();
    // Slow disks delay the map change that ends the handover.
    for (uint8_t node = 0; node < kRoles; ++node)
      site.cluster.set_disk_latency(Role{node}, 300'000);
    site.cluster.world().machine(kSequencer).stop_cleanly();
    site.cluster.run_until("the handover", [&] { return owner.is_handing_over(kFirst); });
    const member::Position before = owner.position(kFirst);
    site.cluster.release(round);
    const bool has_paused = owner.position(kFirst) == before;
    for (uint8_t node = 0; node < kRoles; ++node) site.cluster.set_disk_latency(Role{node}, 100);
    return site.gets("1") && has_paused;
  });
}

TEST_CASE("spools: background changes pause during a handover", "[sim][stories]") {
  tell("member: background changes continue during a handover", [] {
    constexpr PartitionIndex kFirst{0};
    Followed site;
    member::Replication& owner = *site.node(kSequencer).runtime().replication();
    site.client.expect("SET b 1 PX 800", "OK");
    site.cluster.run(300);
    // The handover outlasts the key's TTL and the interval of PINGs.
    member::installed_timing.transfer_pause_us = 5'000'000;
    site.cluster.hold<data::Change>(kSequencer, kReplicas);
    site.client.send("SET {b}2 1");
    owner.note_disk(false);
    site.cluster.run_until("the handover", [&] { return owner.is_handing_over(kFirst); });
    const member::Position before = owner.position(kFirst);
    site.cluster.run(1'200);
    REQUIRE(owner.is_led_here(kFirst));
    return owner.position(kFirst) == before;
  });
}

TEST_CASE("spools: a stopping node waits for unmerged writes too", "[sim][stories]") {
  tell("spools: the final sync ignores unmerged writes", [] {
    Followed site(Setup{});
    site.await_pings(2);
    const Hold& round = site.stall_round(kPrimaryY);
    site.client.expect("SET x 1", "OK");
    site.cluster.world().machine(kCoordinator).stop_cleanly();
    const auto follow_for = [&site](int ms) {
      for (; ms > 0 && site.follower.is_connected(); ms -= 20) {
        site.cluster.run(20);
        site.follower.poll();
      }
    };
    follow_for(1'600);
    site.cluster.release(round);
    follow_for(5'000);
    return site.values == "1" && !site.follower.is_connected();
  });
}

TEST_CASE("spools: they go on if a failover undoes the journal's removal", "[sim][stories]") {
  tell("journal: the map shows an uncommitted stop", [] {
    Followed site;
    site.cluster.hold<data::Change>(kSequencer, kReplicas);
    REQUIRE(site.serve({.action = Action::stop}).is_done());
    site.cluster.run(100);
    site.client.expect("SET x 1", "OK");
    site.cluster.kill({kSequencer});
    return site.gets("1");
  });
}

TEST_CASE("spools: a promotion right after a demotion keeps the former id", "[sim][stories]") {
  tell("journal: a promotion overtakes a change of the map", [] {
    Followed site;
    site.client.expect("REPLICAOF 10.9.7.1 6379 FORCE", "OK");
    site.cluster.run(500);
    const store::JournalStatus before = site.serve({}).status;
    REQUIRE(site.serve({.action = Action::follow, .id = before.header.id, .offset = before.end})
                .is_done());
    const member::Replication& owner = *site.node(kSequencer).runtime().replication();
    const member::Position demoted = owner.position(PartitionIndex{0});
    while (!owner.is_committed(PartitionIndex{0}, demoted)) {
      site.cluster.world().queue().run_next(UINT64_MAX);
    }
    site.node(kSequencer).storage().journal().refresh();
    site.cluster.run_until("the promotion",
                           [&] { return site.serve({.action = Action::promote}).is_done(); });
    site.cluster.run(200);
    return site.serve({}).status.continues(before.header.id, before.end);
  });
}

TEST_CASE("spools: the journal's own requests stay within the idle sizes", "[sim][stories]") {
  Followed site(Setup{});
  site.follower.close();
  site.cluster.run(2'000);
  uint64_t connections = 0;
  for (int sample = 0; sample < 60; ++sample) {
    site.cluster.run(7);
    const auto role = static_cast<Role>(sample % kRoles);
    const auto tables = server::table_sizes(site.node(role).modules()).all();
    for (const char* const name : {"ordered_connections", "result_bytes", "journal_reads"}) {
      INFO(name);
      REQUIRE(tables.at(name).size <= tables.at(name).idle);
    }
    connections += tables.at("ordered_connections").size;
  }
  CHECK(connections > 0);
}

}  // namespace
}  // namespace quoris::sim::stories::spools_test

// Stories of a handful of messages, one for each rule of the protocol.
//
// The coordinator's stories are in coordinator_test.cc, those about hints in hint_delivery_test.cc,
// and those about takeovers and moves in takeover_stories_test.cc.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing {
namespace {

TEST_CASE("stories: a copy takes no change behind a gap", "[data]") {
  tell("data: a gap is passed over", [] {
    Bench bench;
    follow(bench);
    static_cast<void>(bench.heard<PositionReport>(kSecond));
    bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "1")});
    bench.say(kSecond, Change{.where = bench.where(), .count = 3, .batch = bench.put("b", "3")});
    return bench.value_of("b") == "-" && bench.heard<PositionReport>(kSecond).size() == 1;
  });
}

TEST_CASE("stories: an acknowledgement of an older epoch counts nothing", "[data]") {
  tell("data: a message of an older epoch counts", [] {
    Bench bench;
    lead(bench);
    const PartitionEpoch old = bench.where();
    bench.begin_epoch(kSelf, kAll);
    bench.report_position(kSecond, bench.replica().state());
    REQUIRE(bench.replicator->partition(PartitionIndex{0}).is_led_here());
    bench.ask(kSecond, 1, "SET a x");
    // Of changes that only the last epoch had.
    bench.say(kThird, Acknowledged{.where = old, .count = 100});
    return bench.heard<Answer>(kSecond).empty();
  });
}

TEST_CASE("stories: a write without effect waits like a read", "[data]") {
  tell("data: a write without effect is answered as a write", [] {
    Bench bench;
    lead(bench);
    bench.ask(kSecond, 1, "DEL a");
    // There may be a newer epoch, in which the key is there.
    return bench.heard<Answer>(kSecond).empty();
  });
}

TEST_CASE("stories: a primary waits until earlier ones can't answer any more", "[data]") {
  tell("data: an earlier primary is not waited for", [] {
    Bench bench;
    follow(bench);
    bench.begin_epoch(kSelf, kAll);
    // A majority, but not the one that led.
    bench.report_position(kThird, state_at(Epoch{1}, 0));
    const Partition& partition = bench.replicator->partition(PartitionIndex{0});
    const bool has_waited = !partition.is_led_here();
    bench.pass(50);
    REQUIRE(partition.is_led_here());
    return has_waited;
  });
}

TEST_CASE("stories: a copy acknowledges nothing before its epoch is kept", "[data]") {
  tell("data: an epoch is acknowledged before it is kept", [] {
    Bench bench;
    bench.syncs = false;
    follow(bench);
    const bool has_waited = bench.heard<Acknowledged>(kSecond).empty();
    bench.syncs = true;
    bench.turn();
    REQUIRE(bench.heard<Acknowledged>(kSecond).size() <= 1);
    return has_waited;
  });
}

TEST_CASE("stories: entries from before a copy was made don't cost it", "[data]") {
  tell("data: an old entry costs a copy", [] {
    Bench bench;
    bench.replicator->restore({state_at(Epoch{5}, 3)}, false, false);
    bench.begin_epoch(kSecond, {kSecond, kThird});
    return bench.replica().state() == state_at(Epoch{5}, 3);
  });
}

TEST_CASE("stories: a walk leaves the old copy alone until it is through", "[data]") {
  tell("data: a walk changes the old copy", [] {
    Bench bench;
    follow(bench);
    bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "old")});
    bench.begin_epoch(kThird, kAll);
    const PartitionEpoch where = bench.where();
    const uint64_t request = bench.heard<PositionReport>(kThird).at(0).request;
    bench.say(kThird, LeafHashes{.where = where, .request = request, .count = 9, .hashes = {1}});
    bench.say(kThird, LeafValues{.where = where,
                                 .request = request,
                                 .count = 9,
                                 .until = 1,
                                 .removed = {},
                                 .batch = bench.put("a", "new")});
    return bench.value_of("a") == "old";
  });
}

TEST_CASE("stories: a copy that may have lost its end is not whole", "[data]") {
  tell("data: a lost end is not noticed", [] {
    Bench bench;
    bench.replicator->restore({state_at(Epoch{1}, 3)}, true, false);
    return !bench.replica().state().is_complete();
  });
}

TEST_CASE("stories: a copy that is not in line takes no changes", "[data]") {
  tell("data: a copy out of line takes changes", [] {
    Bench bench;
    follow(bench);
    bench.begin_epoch(kThird, kAll);
    bench.say(kThird, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "1")});
    return bench.value_of("a") == "-";
  });
}

TEST_CASE("stories: a copy that counted in an unknown epoch is compared", "[data]") {
  tell("data: a place is known by its count", [] {
    Bench bench;
    lead(bench);
    bench.ask(kSecond, 1, "SET a x");
    bench.report_position(kThird, state_at(Epoch{9}, 1), 2);
    return bench.heard<LeafHashes>(kThird).size() == 1;
  });
}

TEST_CASE("stories: a takeover waits for a majority", "[data]") {
  tell("data: one copy decides a takeover", [] {
    Bench bench;
    follow(bench);
    bench.begin_epoch(kSelf, kAll);
    return bench.replica().state().position.synced == Epoch{1};
  });
}

TEST_CASE("stories: members that are down count in a majority as before", "[data]") {
  Bench bench;
  lead(bench);
  bench.declare_down(kThird);
  bench.ask(kSecond, 1, "SET a x");
  CHECK(bench.heard<Answer>(kSecond).empty());
  bench.acknowledge(kSecond, 1);
  CHECK(bench.heard<Answer>(kSecond).size() == 1);
  // The last one of three decides nothing, whoever says that the others are down.
  std::optional<Outcome> outcome;
  bench.declare_down(kSecond);
  bench.replicator->submit({.connection = 1, .content = "SET a y"},
                           [&](Outcome ended, std::string&&) { outcome = ended; });
  bench.pass(1'000);
  CHECK_FALSE(outcome);
  bench.begin_epoch(kSelf, kAll);
  bench.pass(5'000);
  CHECK_FALSE(bench.replicator->partition(PartitionIndex{0}).is_led_here());
  CHECK(outcome != Outcome::done);
}

TEST_CASE("stories: a copy that was given up and comes back begins anew", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "old")});
  REQUIRE(bench.value_of("a") == "old");
  bench.begin_epoch(kSecond, {kSecond, kThird});
  CHECK(bench.value_of("a") == "-");
  static_cast<void>(bench.heard<PositionReport>(kSecond));
  bench.begin_epoch(kSecond, kAll);
  const std::vector<PositionReport> position_reports = bench.heard<PositionReport>(kSecond);
  REQUIRE(position_reports.size() == 1);
  CHECK(position_reports[0].state == ReplicaState());
  CHECK(position_reports[0].keys == 0);
}

TEST_CASE("stories: a later epoch wins a takeover, whatever an earlier one has counted", "[data]") {
  tell("data: the highest count wins a takeover", [] {
    Bench bench;
    // As the primary that was deposed it has counted on alone.
    bench.replicator->restore({state_at(Epoch{1}, 9)}, false, false);
    bench.begin_epoch(kSecond, kAll);
    bench.begin_epoch(kThird, kAll);
    bench.begin_epoch(kSelf, kAll);
    bench.open();
    bench.report_position(kSecond, state_at(Epoch{2}, 5), 1 | PositionReport::kHasResults);
    return bench.heard<Fetch>(kSecond).size() == 1;
  });
}

// Whether a request of another node is answered while no other copy has said anything.
bool is_answered_alone(const std::string& content, Level level) {
  Bench bench;
  lead(bench);
  bench.say(kSecond, Request{.where = bench.where(),
                             .id = 1,
                             .attempt = 1,
                             .read = level,
                             .write = level,
                             .is_read = content.starts_with("GET"),
                             .content = content});
  return !bench.heard<Answer>(kSecond).empty();
}

TEST_CASE("stories: replies wait for other nodes", "[data]") {
  tell("data: a reply does not wait for a quorum",
       [] { return !is_answered_alone("SET a x", Level::quorum); });
  tell("data: a read asks nobody for a newer epoch",
       [] { return !is_answered_alone("GET a", Level::quorum); });
  tell("data: a lease never ends", [] { return !is_answered_alone("GET a", Level::strong); });
}

TEST_CASE("stories: a read waits for the write that it shows", "[data]") {
  tell("data: a reply does not wait for a quorum", [] {
    Bench bench;
    lead(bench);
    bench.ask(kSecond, 1, "SET a x");
    bench.ask(kThird, 1, "GET a");
    // Nobody knows a newer epoch, but the write may yet be lost.
    for (const NodeNumber node : {kSecond, kThird}) {
      const uint64_t round = bench.heard<MapCheckRequest>(node).back().round;
      bench.say(node, MapCheckReply{.round = round, .map = LogIndex{1}});
    }
    return bench.heard<Answer>(kThird).empty();
  });
}

// --- starts -------------------------------------------------------------------------------------

TEST_CASE("stories: a node says nothing before it has a lease", "[data]") {
  tell("data: a start waits for no lease", [] {
    Bench bench;
    // As it was kept: this node may have left that primary since.
    bench.begin_epoch(kSecond, kAll);
    bench.link(kSecond, true);
    bench.turn();
    const bool has_waited = bench.heard<PositionReport>(kSecond).empty();
    bench.open();
    REQUIRE(bench.heard<PositionReport>(kSecond).size() <= 1);
    return has_waited;
  });
}

TEST_CASE("stories: what was sent to an earlier process is not handled", "[data]") {
  tell("data: frames to an earlier process are handled", [] {
    Bench bench;
    follow(bench);
    bench.addressed = BootNumber{0};
    bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "1")});
    return bench.value_of("a") == "-";
  });
}

TEST_CASE("stories: what a process has asked is not answered to the next one", "[data]") {
  tell("data: the next process gets the last one's answers", [] {
    Bench bench;
    lead(bench);
    bench.ask(kSecond, 1, "SET a x");
    bench.restart(kSecond);
    bench.acknowledge(kThird, 1);
    return bench.heard<Answer>(kSecond).empty();
  });
}

TEST_CASE("stories: the next start knows of a lost end as well", "[data]") {
  tell("data: a lost end is not written down", [] {
    Bench bench;
    bench.replicator->restore({state_at(Epoch{1}, 3)}, false, false);
    bench.replicator->log_replica_states();
    REQUIRE(bench.logged_state().is_complete());
    bench.replicator->restore({state_at(Epoch{1}, 3)}, true, false);
    return !bench.logged_state().is_complete();
  });
}

// --- changes ------------------------------------------------------------------------------------

TEST_CASE("stories: all that a transaction does is one change", "[data]") {
  tell("store: a transaction is many batches", [] {
    Bench bench;
    lead(bench);
    bench.outbox.begin();
    for (const char* key : {"a", "b"}) {
      bench.outbox.begin();
      bench.outbox.emit({.kind = store::MutationKind::put_string,
                         .version = bench.store.versions().next(0),
                         .key = key,
                         .value = "1"});
      bench.outbox.end();
    }
    bench.outbox.end();
    bench.turn();
    return bench.heard<Change>(kThird).size() == 1;
  });
}

TEST_CASE("stories: a copy that has lost its place says where it stands", "[data]") {
  tell("data: a lost place is not noticed", [] {
    Bench bench;
    follow(bench);
    static_cast<void>(bench.heard<PositionReport>(kSecond));
    bench.say(kSecond, ChangesDropped{});
    return bench.heard<PositionReport>(kSecond).size() == 1;
  });
}

TEST_CASE("stories: a copy that is no prefix is compared", "[data]") {
  tell("data: a copy that is no prefix gets a tail", [] {
    Bench bench;
    lead(bench);
    bench.ask(kSecond, 1, "SET a x");
    ReplicaState partial = state_at(bench.where().epoch, 1);
    partial.lose(Completeness::partial, partial.position);
    bench.report_position(kThird, partial, 2);
    return bench.heard<LeafHashes>(kThird).size() == 1;
  });
}

// --- reads of copies ----------------------------------------------------------------------------

// Whether this node's copy answers a read of the third member.
bool is_read_from_replica(Bench& bench) {
  bench.say(kThird,
            ReplicaReadRequest{.where = bench.where(), .id = 1, .key = "a", .content = "GET a"});
  return !bench.heard<ReplicaReadReply>(kThird).empty();
}

TEST_CASE("stories: a copy answers reads while it is in line and its log has all", "[data]") {
  Bench well;
  follow(well);
  CHECK(is_read_from_replica(well));
  tell("data: a copy out of line answers reads", [] {
    Bench bench;
    follow(bench);
    bench.begin_epoch(kSecond, kAll);
    return !is_read_from_replica(bench);
  });
  tell("data: a copy answers what its log lacks", [] {
    Bench bench;
    follow(bench);
    bench.writes = false;
    bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "1")});
    return !is_read_from_replica(bench);
  });
}

}  // namespace
}  // namespace quoris::data::testing

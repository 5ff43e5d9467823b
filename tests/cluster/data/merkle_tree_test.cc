// Resyncs that descend the Merkle tree, between two real data paths.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <functional>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing {
namespace {

constexpr ResyncSizes kSmallTree{
    .keys_of_leaf = 2, .leaves_at_once = 2, .fan_out_bits = 1, .segment_height = 3};

// Sets a key in the store, without a change.
void plant_key(Bench& bench, size_t number, uint64_t version) {
  store::Keyspace& keyspace = bench.store.db(DbIndex{0});
  const std::string key = fmt::format("key:{}", number);
  keyspace.put_string(keyspace.hashed(key), store::best_string("x"),
                      store::Version{(version << 32) + number}, store::kNoExpiry, 0);
}

// Each bench is node 1 to itself. The replica is the primary's kThird, the primary its kSecond.
struct ResyncPair {
  ResyncPair(size_t keys, const ResyncSizes& sizes)
      : primary(1, 1, Pipe::kWaitingMax, sizes), replica(1, 1, Pipe::kWaitingMax, sizes) {
    lead(primary);
    follow(replica);
    static_cast<void>(primary.heard_all(kThird));
    static_cast<void>(replica.heard_all(kSecond));
    for (size_t i = 0; i < keys; ++i) {
      plant_key(primary, i, 1);
      plant_key(replica, i, 1);
    }
  }

  // Anti-entropy finds a difference, and the replica becomes partial.
  void compare_digests() { primary.replicator->start_anti_entropy(PartitionIndex{0}); }

  // The replica misses changes that the backlog doesn't keep, so it stages its resync.
  void lose_change() {
    write("SET key:0 missed");
    static_cast<void>(primary.heard_all(kThird));
    replica.say(kSecond, ChangesDropped{});
  }

  void write(const std::string& command) { primary.ask(kSecond, ++requests, command); }

  // Carries messages until there are none. `between` is called before each round trip.
  void exchange(const std::function<void()>& between = {}) {
    primary.turn();
    for (size_t before = ~size_t{0}; std::exchange(before, messages) != messages;) {
      if (between && !replica.replica().is_in_sync()) between();
      for (const Item& item : primary.heard_all(kThird)) carry(item, replica, kSecond);
      for (const Item& item : replica.heard_all(kSecond)) carry(item, primary, kThird);
    }
  }

  void carry(const Item& item, Bench& to, NodeNumber from) {
    ++messages;
    bytes += encode_fields(item).size();
    ++kinds[item.index()];
    REQUIRE(to.say(from, item));
  }

  [[nodiscard]] bool are_equal() {
    const store::Keyspace& one = primary.store.db(DbIndex{0});
    const store::Keyspace& other = replica.store.db(DbIndex{0});
    return replica.replica().is_in_sync() && one.size() == other.size() &&
           one.digest() == other.digest();
  }

  Bench primary;
  Bench replica;
  uint64_t requests = 0;
  size_t messages = 0;
  size_t bytes = 0;
  std::map<uint64_t, size_t> kinds;
};

// Returns the traffic for one differing key, if every message had a frame and a packet of its own.
size_t traffic_for_one_key(size_t keys) {
  constexpr size_t kHeaderBytes = 150;
  ResyncPair pair(keys, {});
  plant_key(pair.replica, 7, 2);
  pair.compare_digests();
  pair.exchange();
  CHECK(pair.are_equal());
  CHECK(pair.primary.replicator->total().resync_keys_sent == 1);
  UNSCOPED_INFO(pair.messages << " messages of " << pair.bytes << " bytes");
  return pair.bytes + pair.messages * kHeaderBytes;
}

TEST_CASE("merkle: one differing key costs a few hashes", "[data]") {
  // These are 2 segments. Five million keys are 128, and each adds a hash and its answer.
  const size_t two_segments = traffic_for_one_key(66'000);
  CHECK(two_segments < 4'000);
  const TreeHashes top{.where = {},
                       .count = uint64_t{1} << 40,
                       .nodes = {.parents = {127}},
                       .hashes = {~uint64_t{0}}};
  const DifferingLeaves none{.where = {}, .until = 1 << 19, .leaves = {}};
  const size_t per_segment = encode_fields(Item(top)).size() + encode_fields(Item(none)).size();
  CHECK(two_segments + 126 * (per_segment + 300) < 100'000);
}

// Only in scripts/test --full, because it builds two stores of five million keys.
TEST_CASE("merkle: one differing key among five million costs under 100 KB", "[data]") {
  const size_t bytes = traffic_for_one_key(5'000'000);
  CHECK(bytes < 100'000);
}

TEST_CASE("merkle: any set of differences is found, and nothing else is sent", "[data]") {
  const size_t step = GENERATE(1, 3, 40, 1'000);
  const size_t keys = GENERATE(12, 300);
  ResyncPair pair(keys, kSmallTree);
  size_t differing = 0;
  for (size_t i = 0; i < keys; i += step, ++differing) plant_key(pair.replica, i, 2);
  plant_key(pair.replica, keys, 1);
  plant_key(pair.primary, keys + 1, 1);
  pair.compare_digests();
  pair.exchange();
  CHECK(pair.are_equal());
  CHECK(pair.kinds[ordinal_of<DescentStart>()] == 1);
  CHECK(pair.primary.replicator->total().resync_keys_sent == differing + 1);
}

TEST_CASE("merkle: writes during the descent are not lost", "[data]") {
  const bool is_staged = GENERATE(false, true);
  tell("data: an equal subtree covers a leaf that skipped a change", [is_staged] {
    ResyncPair pair(300, kSmallTree);
    if (is_staged) {
      pair.lose_change();
    } else {
      plant_key(pair.replica, 0, 2);
      pair.compare_digests();
    }
    for (size_t i = 10; i < 300; i += 30) plant_key(pair.replica, i, 2);
    pair.exchange([&pair] {
      for (int i = 0; i < 3; ++i) pair.write(fmt::format("SET key:{} new", pair.requests * 7));
    });
    REQUIRE(pair.kinds[ordinal_of<DescentStart>()] == 1);
    return pair.are_equal();
  });
}

TEST_CASE("merkle: an empty replica gets leaf hashes", "[data]") {
  ResyncPair pair(300, kSmallTree);
  pair.replica.store.db(DbIndex{0}).clear();
  pair.lose_change();
  pair.exchange();
  CHECK(pair.are_equal());
  CHECK(pair.kinds[ordinal_of<DescentStart>()] == 0);
  CHECK(pair.kinds[ordinal_of<LeafHashes>()] > 0);
}

TEST_CASE("merkle: a wholly different replica costs no more than with leaf hashes", "[data]") {
  const auto traffic = [](const ResyncSizes& sizes) {
    ResyncPair pair(9'000, sizes);
    for (size_t i = 0; i < 9'000; ++i) plant_key(pair.replica, i, 2);
    pair.compare_digests();
    pair.exchange();
    CHECK(pair.are_equal());
    return std::pair(pair.bytes, pair.messages);
  };
  // A tree that is lower than one step of a descent is sent as leaf hashes.
  const auto [flat_bytes, flat_messages] = traffic({.fan_out_bits = 16});
  const auto [bytes, messages] = traffic({});
  CHECK(bytes < flat_bytes * 101 / 100);
  CHECK(messages <= flat_messages + 3);
}

TEST_CASE("merkle: a flush or a new epoch ends the descent, and the replica recovers", "[data]") {
  const bool is_flush = GENERATE(false, true);
  ResyncPair pair(300, kSmallTree);
  pair.lose_change();
  int round_trips = 0;
  pair.exchange([&] {
    if (++round_trips != 4) return;
    REQUIRE(pair.replica.replica().is_resyncing());
    if (is_flush) {
      pair.primary.outbox.begin();
      const store::Mutation flush{.kind = store::MutationKind::flush,
                                  .version = pair.primary.store.versions().next(0),
                                  .key = {},
                                  .value = {}};
      REQUIRE(store::apply(pair.primary.store, flush));
      pair.primary.outbox.emit(flush);
      pair.primary.outbox.end();
      pair.write("SET key:1 after");
    } else {
      pair.primary.begin_epoch(kSelf, kAll);
      pair.primary.report_position(kSecond, pair.primary.replica().state());
      pair.replica.begin_epoch(kSecond, kAll);
    }
  });
  CHECK(round_trips >= 4);
  CHECK(pair.are_equal());
}

TEST_CASE("merkle: a malformed query gets no answer", "[data]") {
  ResyncPair pair(300, kSmallTree);
  pair.lose_change();
  const PositionReport report = pair.replica.heard<PositionReport>(kSecond).at(0);
  pair.primary.say(kThird, report);
  const auto answers = [&](const TreeNodes& nodes) {
    static_cast<void>(pair.primary.heard_all(kThird));
    pair.primary.say(kThird,
                     TreeQuery{.where = report.where, .request = report.request, .nodes = nodes});
    return pair.primary.heard<TreeHashes>(kThird).size();
  };
  CHECK(answers({.parent_height = 2, .parents = {0, 1}, .height = 1}) == 1);
  CHECK(answers({.parent_height = 2, .parents = {0, 0}, .height = 1}) == 0);
  CHECK(answers({.parent_height = 2, .parents = {1, 2}, .height = 1}) == 0);
  CHECK(answers({.parent_height = 2, .parents = {1'000'000}, .height = 1}) == 0);
  CHECK(answers({.parent_height = 2, .parents = {0}, .height = 3}) == 0);
  CHECK(answers({.parent_height = 200, .parents = {0}, .height = 0}) == 0);
}

}  // namespace
}  // namespace quoris::data::testing

// What nodes tell each other for clients that keep values.
#include "cluster/data/invalidations.h"

#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

constexpr Requester kClient{.node = kThird, .client = 7};

std::vector<std::string> keys_of(const std::vector<ChangedKeys>& told) {
  std::vector<std::string> keys;
  for (const ChangedKeys& each : told) {
    if (each.is_all) keys.emplace_back("*");
    for (const ChangedKey& changed : each.keys) keys.push_back(changed.key);
  }
  return keys;
}

void set(Bench& bench, const std::string& key) { bench.ask(kSecond, 1, "SET " + key + " v"); }

using Keys = std::vector<std::string>;

}  // namespace

TEST_CASE("kept values: a primary tells those who ask for it, and nobody else", "[data]") {
  Bench bench;
  lead(bench);
  set(bench, "a");
  CHECK(bench.heard<ChangedKeys>(kThird).empty());
  bench.say(kThird, InvalidationSubscription{.is_on = true});
  set(bench, "b");
  CHECK(keys_of(bench.heard<ChangedKeys>(kThird)) == Keys{"b"});
  CHECK(bench.heard<ChangedKeys>(kSecond).empty());
  bench.say(kThird, InvalidationSubscription{.is_on = false});
  set(bench, "c");
  CHECK(bench.heard<ChangedKeys>(kThird).empty());
}

TEST_CASE("kept values: a change names the client that wants to hear nothing of it", "[data]") {
  Bench bench;
  lead(bench);
  bench.say(kThird, InvalidationSubscription{.is_on = true});
  bench.running = kClient;
  set(bench, "a");
  const std::vector<ChangedKeys> told = bench.heard<ChangedKeys>(kThird);
  REQUIRE(told.size() == 1);
  REQUIRE(told[0].keys.size() == 1);
  CHECK(told[0].keys[0].by == kClient);
}

TEST_CASE("kept values: what a follower has missed is everything", "[data]") {
  Bench bench;
  lead(bench);
  bench.say(kThird, InvalidationSubscription{.is_on = true});
  bench.link(kThird, false);
  set(bench, "a");
  bench.link(kThird, true);
  bench.turn();
  CHECK(keys_of(bench.heard<ChangedKeys>(kThird)) == Keys{"*"});
  set(bench, "b");
  CHECK(keys_of(bench.heard<ChangedKeys>(kThird)) == Keys{"b"});
  // Another process has to ask anew.
  bench.restart(kThird);
  bench.link(kThird, true);
  set(bench, "c");
  CHECK(bench.heard<ChangedKeys>(kThird).empty());
}

TEST_CASE("kept values: a node that follows says so in front of its requests", "[data]") {
  Bench bench;
  follow(bench);
  Invalidations& kept = bench.replicator->invalidations();
  CHECK(bench.heard<InvalidationSubscription>(kSecond).empty());
  kept.subscribe(true);
  bench.turn();
  const std::vector<InvalidationSubscription> told = bench.heard<InvalidationSubscription>(kSecond);
  REQUIRE(told.size() == 1);
  CHECK(told[0].is_on);
  bench.turn();
  CHECK(bench.heard<InvalidationSubscription>(kSecond).empty());
  kept.subscribe(false);
  bench.turn();
  REQUIRE(bench.heard<InvalidationSubscription>(kSecond).size() == 1);
}

TEST_CASE("kept values: another primary, or a lost link to one, may have hidden changes",
          "[data]") {
  Bench bench;
  follow(bench);
  Invalidations& kept = bench.replicator->invalidations();
  bench.link(kSecond, false);
  bench.link(kSecond, true);
  CHECK(bench.changed.empty());
  kept.subscribe(true);
  // The same process goes on.
  bench.begin_epoch(kSecond, kAll);
  CHECK(bench.changed.empty());
  bench.begin_epoch(kThird, kAll);
  CHECK(keys_of(std::exchange(bench.changed, {})) == Keys{"*"});
  bench.link(kSecond, false);
  CHECK(bench.changed.empty());
  bench.link(kThird, false);
  CHECK(keys_of(std::exchange(bench.changed, {})) == Keys{"*"});
}

TEST_CASE("kept values: what a primary tells reaches this node's clients", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, ChangedKeys{.keys = {{.key = "a", .by = kClient}}});
  REQUIRE(bench.changed.size() == 1);
  CHECK(keys_of(bench.changed) == Keys{"a"});
  CHECK(bench.changed[0].keys[0].by == kClient);
}

}  // namespace quoris::data::testing

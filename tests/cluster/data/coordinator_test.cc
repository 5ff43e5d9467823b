#include "cluster/data/coordinator/coordinator.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "base/planted.h"
#include "tests/cluster/data/coordinator_desk.h"
#include "tests/cluster/data/story.h"

namespace quoris::data {
namespace {

using Ends = std::vector<std::string>;

TEST_CASE("coordinator: no request goes to a primary that has sent no frame", "[data]") {
  Desk desk;
  desk.is_heard = false;
  desk.ask("INCR a");
  CHECK(desk.sent.empty());
  desk.is_heard = true;
  desk.coordinator.tick();
  REQUIRE(desk.sent.size() == 1);
  CHECK(desk.sent[0].retry.has_value());
}

TEST_CASE("coordinator: a write that never left the node is not uncertain", "[data]") {
  Desk desk;
  desk.last_left = 1;
  desk.ask("INCR a");
  desk.ask("INCR b");

  SECTION("it is refused at its timeout") {
    desk.now += member::Timeouts::kDefaultUs + 1;
    desk.coordinator.tick();
    CHECK(desk.ends == Ends{"INCR a: uncertain", "INCR b: refused"});
  }

  SECTION("it goes to the next process") {
    desk.reachable.boot = desk.placement.primary.boot = BootNumber{2};
    desk.placement.epoch = Epoch{2};
    desk.coordinator.on_restart(NodeNumber{1}, BootNumber{2});
    CHECK(desk.ends.empty());
    REQUIRE(desk.sent.size() == 4);
    CHECK(desk.sent.back().content == "INCR b");
  }
}

TEST_CASE("coordinator: a batched read is sent at once or never", "[data]") {
  Desk desk;
  SECTION("its primary has no link") { desk.reachable = {}; }
  SECTION("its primary has sent no frame") { desk.is_heard = false; }
  desk.ask("MGET", true, {PartitionIndex{0}, PartitionIndex{1}});
  desk.is_heard = true;
  desk.reachable = desk.placement.primary;
  desk.coordinator.look_again();
  desk.coordinator.tick();
  CHECK(desk.sent.empty());
  CHECK(desk.ends == Ends{"MGET: refused"});
}

TEST_CASE("coordinator: a batched read is never sent twice", "[data]") {
  Desk desk;
  desk.ask("MGET", true, {PartitionIndex{0}, PartitionIndex{1}});
  desk.coordinator.tick();
  REQUIRE(desk.ends.empty());
  CHECK(desk.sent.at(0).batched.size() == 2);
  CHECK_FALSE(desk.sent.at(0).retry);

  SECTION("it is refused") { desk.answer(0, Outcome::refused); }
  SECTION("its primary is silent") { desk.is_quiet = true; }
  SECTION("its primary restarts") {
    desk.last_left = GENERATE(uint64_t{0}, uint64_t{1});
    desk.reachable.boot = desk.placement.primary.boot = BootNumber{2};
    desk.placement.epoch = Epoch{2};
    desk.coordinator.on_restart(NodeNumber{1}, BootNumber{2});
  }
  desk.coordinator.tick();
  CHECK(desk.ends == Ends{"MGET: refused"});
  CHECK(desk.sent.size() == 1);
}

TEST_CASE("coordinator: a request waits while older ones are answered, not newer ones", "[data]") {
  Desk desk;
  for (const char* content : {"a", "b", "c", "d", "e"}) desk.ask(content);
  for (const size_t answered : {0, 1, 3, 4}) {
    desk.now += member::Timeouts::kDefaultUs * 3 / 4;
    desk.answer(answered, Outcome::done);
    desk.coordinator.tick();
  }
  CHECK(desk.ends == Ends{"a: done", "b: done", "d: done", "e: done", "c: uncertain"});
}

TEST_CASE("coordinator: a new epoch gets nothing before the last one is settled", "[data]") {
  Desk desk;
  desk.ask("INCR a");
  desk.begin_epoch(2);
  desk.ask("GET a", true);
  CHECK(desk.sent.size() == 1);
  desk.answer(0, Outcome::refused);
  REQUIRE(desk.sent.size() == 3);
  CHECK(desk.sent[1].content == "INCR a");
  CHECK(desk.sent[2].content == "GET a");
}

TEST_CASE("coordinator: what was refused is not asked again behind what was done", "[data]") {
  Desk desk;
  desk.ask("SET a 1");
  desk.ask("SET a 2");
  desk.answer(1, Outcome::done);
  desk.begin_epoch(2);
  desk.answer(0, Outcome::refused);
  desk.coordinator.tick();
  CHECK(desk.sent.size() == 2);
  CHECK(desk.ends == Ends{"SET a 2: done", "SET a 1: refused"});
}

TEST_CASE("coordinator: a request that is hopeless ends at once", "[data]") {
  Desk desk;
  desk.ask("SET a 1");
  desk.answer(0, Outcome::unavailable);
  CHECK(desk.ends == Ends{"SET a 1: hopeless"});
}

TEST_CASE("coordinator: requests that are sent in the wrong order are noticed", "[data]") {
  if (!kHasPlantedBugs) return;
  const auto sent_with = [](std::string_view bug, const auto& story) {
    Desk desk;
    plant_bug(bug);
    story(desk);
    plant_bug({});
    return desk.sent.size();
  };
  // As in the cases around this one, where it is 1 and 2.
  CHECK(sent_with("data: a request overtakes those of the last epoch", [](Desk& desk) {
          desk.ask("INCR a");
          desk.begin_epoch(2);
          desk.ask("GET a", true);
        }) == 2);
  CHECK(sent_with("data: a request is asked again behind a later one", [](Desk& desk) {
          desk.ask("SET a 1");
          desk.ask("SET a 2");
          desk.answer(1, Outcome::done);
          desk.begin_epoch(2);
          desk.answer(0, Outcome::refused);
        }) == 3);
}

TEST_CASE("coordinator: what was refused waits for the fate of what is behind it", "[data]") {
  Desk desk;
  desk.ask("SET a 1");
  desk.ask("GET a", true);
  // The primary had no room for the first any more, and some for the second.
  desk.answer(0, Outcome::refused);
  desk.now += 50'000;
  desk.coordinator.tick();
  CHECK(desk.sent.size() == 2);
  desk.answer(1, Outcome::done);
  desk.coordinator.tick();
  CHECK(desk.ends == Ends{"GET a: done", "SET a 1: refused"});
}

TEST_CASE("coordinator: who gives a partition away has time to refuse what it let wait", "[data]") {
  Desk desk;
  desk.ask("INCR a");
  desk.now += 300'000;
  desk.placement.primary = {.node = NodeNumber{2}, .boot = BootNumber{1}};
  desk.begin_epoch(2);
  desk.coordinator.tick();
  CHECK(desk.ends.empty());
  SECTION("it does") {
    desk.reachable = desk.placement.primary;
    desk.answer(0, Outcome::refused);
    CHECK(desk.sent.size() == 2);
  }
  SECTION("it says nothing") {
    // A busy notice leaves after 100 ms, and may still be on its way.
    desk.now += 150'000;
    desk.coordinator.tick();
    CHECK_FALSE(desk.is_retried());
    desk.now += 100'001;
    desk.coordinator.tick();
    CHECK(desk.is_retried());
  }
  SECTION("it can't be reached any more") {
    desk.reachable = desk.placement.primary;
    desk.coordinator.tick();
    CHECK(desk.is_retried());
  }
}

TEST_CASE("coordinator: a link that a long command has cost is waited for", "[data]") {
  Desk desk;
  desk.ask("INCR a");
  if (GENERATE(true, false)) {
    desk.now += desk.held_us = 11'000'000;
  } else {
    desk.busy = NodeNumber{1};
    desk.coordinator.tick();
    desk.busy = NodeNumber{0};
  }
  desk.now += 200'000;
  desk.reachable = desk.placement.primary = {.node = NodeNumber{2}, .boot = BootNumber{1}};
  desk.begin_epoch(2);
  desk.coordinator.tick();
  desk.now += 1'000'000;
  desk.coordinator.tick();
  REQUIRE_FALSE(desk.is_retried());
  SECTION("the answer comes with the link") {
    desk.answer(0, Outcome::done);
    CHECK(desk.ends == Ends{"INCR a: done"});
  }
  SECTION("the link stays down") {
    desk.now += 1'000'001;
    desk.coordinator.tick();
    CHECK(desk.is_retried());
  }
}

TEST_CASE("coordinator: without an answer a request ends in time", "[data]") {
  Desk desk;
  desk.ask("INCR a");
  desk.ask("GET a", true);
  desk.reachable = {};
  desk.ask("SET b 1");
  desk.now += member::Timeouts::kDefaultUs + 1'000;
  desk.coordinator.tick();
  CHECK(desk.ends == Ends{"INCR a: uncertain", "GET a: refused", "SET b 1: refused"});
  CHECK(desk.coordinator.open() == 0);
}

// --- retries ------------------------------------------------------------------------------------

struct Failover : Desk {
  // The primary restarts, and its next process leads the next epoch.
  void lose_primary() {
    reachable.boot = placement.primary.boot = static_cast<BootNumber>(raw(reachable.boot) + 1);
    placement.epoch = static_cast<Epoch>(raw(placement.epoch) + 1);
    coordinator.on_restart(NodeNumber{1}, reachable.boot);
  }

  [[nodiscard]] std::optional<Lookup> lookup_of(size_t index) const {
    return sent.at(index).retry.value_or(RetryInfo()).lookup;
  }
};

TEST_CASE("coordinator: a refused transaction needs no results of the old epoch", "[data]") {
  Failover desk;
  Coordinator coordinator(desk, PartitionIndex{0});
  coordinator.submit({.connection = 1, .content = "EXEC"}, [](Outcome, std::string&&) {});
  const Outcome outcome = GENERATE(Outcome::refused, Outcome::uncertain);
  desk.placement.epoch = Epoch{2};
  coordinator.on_answer({.id = desk.sent.at(0).id, .attempt = 1, .outcome = outcome, .reply = {}});
  CHECK(desk.lookup_of(1).value_or(Lookup()).first_epoch ==
        (outcome == Outcome::refused ? Epoch{2} : Epoch{1}));
}

TEST_CASE("coordinator: lost requests are retried in order, under their ids", "[data]") {
  Failover desk;
  desk.ask("GET a", true);
  desk.ask("INCR a");
  desk.ask("GET b", true);
  desk.lose_primary();
  REQUIRE(desk.sent.size() == 6);
  for (size_t i = 0; i < 3; ++i) CHECK(desk.sent[i + 3].id == desk.sent[i].id);
  CHECK(desk.lookup_of(3));  // the write behind it may have survived
  CHECK(desk.lookup_of(4).value_or(Lookup()).first_epoch == Epoch{1});
  CHECK_FALSE(desk.lookup_of(5));
  desk.answer(1, Outcome::done);  // the lost attempt
  CHECK(desk.ends.empty());
  for (const size_t retry : {3, 4, 5}) desk.answer(retry, Outcome::done);
  CHECK(desk.ends == Ends{"GET a: done", "INCR a: done", "GET b: done"});
}

TEST_CASE("coordinator: a lost write does not run after a confirmed later read", "[data]") {
  Failover desk;
  desk.ask("SETNX a");
  desk.ask("GET a", true);
  desk.answer(1, Outcome::done);
  desk.lose_primary();
  CHECK_FALSE(desk.lookup_of(2).value_or(Lookup()).may_run);
}

TEST_CASE("coordinator: a retry that was refused still asks for its result", "[data]") {
  Failover desk;
  desk.ask("INCR a");
  desk.ask("INCR b");
  desk.lose_primary();
  desk.answer(2, Outcome::refused);
  desk.answer(3, Outcome::done);
  desk.now += 50'000;
  desk.coordinator.tick();
  CHECK_FALSE(desk.lookup_of(4).value_or(Lookup()).may_run);
  desk.answer(4, Outcome::done);
  CHECK(desk.ends == Ends{"INCR b: done", "INCR a: done"});
}

TEST_CASE("coordinator: a lost write that a read at ONE has seen runs again", "[data]") {
  Failover desk;
  desk.ask("SET a 1");
  desk.coordinator.submit({.connection = 1, .read = Level::one, .is_read = true, .content = "GET"},
                          [](Outcome /*outcome*/, std::string&& /*reply*/) {});
  desk.answer(1, Outcome::done);
  desk.lose_primary();
  desk.begin_epoch(3);
  desk.answer(2, Outcome::refused);
  CHECK(desk.lookup_of(3).value_or(Lookup{.in_place = {}, .may_run = false}).may_run);
  desk.answer(3, Outcome::overtaken);
  CHECK(desk.ends == Ends{"SET a 1: uncertain"});
}

TEST_CASE("coordinator: an error can't deny a lost write that a read has seen", "[data]") {
  const bool is_read = GENERATE(false, true);
  Failover desk;
  desk.ask("SET a 1");
  if (is_read) {
    desk.coordinator.submit(
        {.connection = 1, .read = Level::one, .is_read = true, .content = "GET"},
        [](Outcome /*outcome*/, std::string&& /*reply*/) {});
    desk.answer(1, Outcome::done);
  }
  desk.lose_primary();
  const Request& retry = desk.sent.back();
  desk.coordinator.on_answer({.id = retry.id, .attempt = retry.attempt, .reply = "-OOM"});
  CHECK(desk.ends == Ends{is_read ? "SET a 1: uncertain" : "SET a 1: done-OOM"});
}

TEST_CASE("coordinator: a pending notice restarts the timeouts of its lane", "[data]") {
  Desk desk;
  desk.last_left = 2;
  desk.ask("INCR a");
  desk.ask("INCR b");
  for (int round = 0; round < 5; ++round) {
    desk.now += member::Timeouts::kDefaultUs - 1;
    desk.coordinator.tick();
    desk.coordinator.on_answer(
        {.id = desk.sent[0].id, .attempt = 1, .outcome = Outcome::pending, .reply = {}});
  }
  CHECK(desk.ends.empty());
  desk.now += member::Timeouts::kDefaultUs + 1;
  desk.coordinator.tick();
  CHECK(desk.ends == Ends{"INCR a: uncertain", "INCR b: uncertain"});
}

TEST_CASE("coordinator: a request is retried if its busy primary dies", "[data]") {
  Failover desk;
  desk.ask("INCR a");
  desk.busy = NodeNumber{1};
  desk.coordinator.tick();
  desk.busy = NodeNumber{0};
  desk.now += 550'000;
  desk.reachable = desk.placement.primary = {.node = NodeNumber{2}, .boot = BootNumber{1}};
  desk.begin_epoch(2);
  for (int tick = 0; tick < 100; ++tick, desk.now += 25'000) desk.coordinator.tick();
  CHECK(desk.ends.empty());
  CHECK(desk.sent.size() == 2);
}

TEST_CASE("coordinator: only a fatal accusation outlasts the primary's answer", "[data]") {
  const member::Harm harm = GENERATE(member::Harm::dangerous, member::Harm::fatal);
  Failover desk;
  desk.ask("EVAL");
  desk.coordinator.on_accusation(
      NodeNumber{1}, {.primary = BootNumber{1}, .request = desk.sent[0].id, .harm = harm});
  desk.begin_epoch(2);
  desk.answer(0, GENERATE(Outcome::refused, Outcome::uncertain));
  CHECK(desk.lookup_of(1).value_or(Lookup()).may_run == (harm == member::Harm::dangerous));
  desk.answer(1, Outcome::done);
  CHECK(desk.ends == Ends{"EVAL: done"});
}

TEST_CASE("coordinator: replicas are not asked for a read that crashed its primary", "[data]") {
  const bool is_own_primary = GENERATE(false, true);
  Desk desk;
  desk.ask("GET a", true);
  desk.coordinator.on_accusation(
      is_own_primary ? NodeNumber{1} : NodeNumber{2},
      {.primary = BootNumber{1}, .request = desk.sent[0].id, .harm = member::Harm::fatal});
  desk.now += 500'000;
  desk.coordinator.tick();
  CHECK(desk.questions.empty() == is_own_primary);
}

TEST_CASE("coordinator: a read that was given up ignores its answer", "[data]") {
  Failover desk;
  desk.ask("GET a", true);
  desk.coordinator.give_up_reads(PartitionIndex{0}, 1);
  desk.answer(0, Outcome::done);
  CHECK(desk.ends == Ends{"GET a: refused"});
}

TEST_CASE("coordinator: the write of a closed connection is not retried", "[data]") {
  Failover desk;
  desk.ask("BLPOP a 0");
  desk.coordinator.abandon_reads(1);
  desk.lose_primary();
  CHECK(desk.sent.size() == 1);
  CHECK(desk.coordinator.open() == 0);
}

TEST_CASE("coordinator: the floor follows a large reply at once", "[data]") {
  Failover desk;
  for (const size_t bytes : {10, 10'000}) {
    desk.ask("LPOP a");
    desk.coordinator.on_answer(
        {.id = desk.sent.back().id, .attempt = 1, .reply = std::string(bytes, 'r')});
  }
  CHECK(desk.floors == std::vector<uint64_t>{3});
}

TEST_CASE("coordinator: only a lookup can tell that a lost write did not happen", "[data]") {
  Failover desk;
  desk.ask("INCR a");
  desk.lose_primary();
  const auto [outcome, end] = GENERATE(std::pair(Outcome::overtaken, "INCR a: refused"),
                                       std::pair(Outcome::unknown, "INCR a: uncertain"),
                                       std::pair(Outcome::unavailable, "INCR a: uncertain"));
  desk.answer(1, outcome);
  CHECK(desk.ends == Ends{end});
}

TEST_CASE("coordinator: the retry of a write asks for its earlier result", "[data]") {
  testing::tell("data: a write is sent twice", [] {
    Failover desk;
    desk.ask("INCR a");
    desk.lose_primary();
    return desk.lookup_of(1).has_value();
  });
}

TEST_CASE("coordinator: a command that ran in place is retried with its position", "[data]") {
  Failover desk;
  const uint64_t id = desk.coordinator.adopt({.connection = 1, .content = "INCR a"},
                                             {.epoch = Epoch{1}, .first = 4, .last = 4}, true,
                                             [](Outcome /*outcome*/, std::string&& /*reply*/) {});
  using enum Coordinator::Order;
  CHECK(desk.coordinator.order_of(PartitionIndex{0}, 1, Epoch{1}) == behind);
  CHECK(desk.coordinator.order_of(PartitionIndex{0}, 1, Epoch{2}) == blocked);
  CHECK(desk.coordinator.order_of(PartitionIndex{0}, 2, Epoch{2}) == first);
  desk.begin_epoch(2);
  desk.ask("GET a", true);
  CHECK(desk.sent.empty());
  desk.coordinator.on_answer({.id = id, .attempt = 1, .outcome = Outcome::uncertain, .reply = {}});
  REQUIRE(desk.sent.size() == 2);
  CHECK(desk.sent[0].content == "INCR a");
  CHECK(desk.lookup_of(0).value_or(Lookup()).in_place.value_or(InPlaceRun()).last == 4);
}

TEST_CASE("coordinator: a command that runs again forgets its run in place", "[data]") {
  testing::tell("data: a reply in place outlives a second run", [] {
    Failover desk;
    const uint64_t id = desk.coordinator.adopt({.connection = 1, .content = "LPOP empty"},
                                               {.epoch = Epoch{1}, .first = 9, .last = 9}, false,
                                               [](Outcome /*outcome*/, std::string&& /*reply*/) {});
    desk.begin_epoch(2);
    desk.coordinator.on_answer(
        {.id = id, .attempt = 1, .outcome = Outcome::uncertain, .reply = {}});
    REQUIRE_FALSE(desk.lookup_of(0));
    // Change 9 may have pushed an element, and this attempt popped it.
    desk.lose_primary();
    const Lookup lookup = desk.lookup_of(1).value_or(Lookup());
    return lookup.first_epoch == Epoch{2} && !lookup.in_place;
  });
}

TEST_CASE("coordinator: the attempts of a lane are lost together", "[data]") {
  Failover desk;
  desk.ask("GET a", true);
  desk.now += 60'000;
  desk.ask("INCR a");
  desk.now += 60'000;
  desk.reachable = desk.placement.primary = {.node = NodeNumber{2}, .boot = BootNumber{1}};
  desk.begin_epoch(2);
  desk.coordinator.tick();
  const bool has_link_returned = GENERATE(true, false);
  if (!has_link_returned) {
    desk.now += 60'000;
    desk.coordinator.tick();
    REQUIRE(desk.sent.size() == 4);
  }
  for (const size_t attempt : {0, 1}) desk.answer(attempt, Outcome::done);
  CHECK(desk.ends == (has_link_returned ? Ends{"GET a: done", "INCR a: done"} : Ends{}));
}

TEST_CASE("coordinator: a request that times out is cancelled", "[data]") {
  testing::tell("data: a request that has timed out is not cancelled", [] {
    Failover desk;
    desk.ask("INCR a");
    desk.now += member::Timeouts::kDefaultUs + 1;
    desk.coordinator.tick();
    return desk.ends == Ends{"INCR a: uncertain"} && desk.cancelled.size() == 1;
  });
}

// --- reads while the primary is silent ----------------------------------------------------------

struct Silent : Desk {
  Silent() {
    placement.replicas = {NodeNumber{1}, NodeNumber{2}, NodeNumber{3}};
    placement.future.clear();
  }

  void wait() {
    now += 101'000;
    coordinator.tick();
  }

  void say(uint16_t node, uint64_t version, uint64_t count = 5) {
    const ReplicaReadRequest& question = questions.back();
    coordinator.on_replica_read_reply(NodeNumber{node},
                                      {.where = question.where,
                                       .id = question.id,
                                       .position = {.synced = Epoch{1}, .count = count},
                                       .version = version,
                                       .reply = "=" + std::to_string(version)});
  }
};

TEST_CASE("coordinator: replicas answer no read until an uncertain write is settled", "[data]") {
  testing::tell("data: replicas answer a read after an uncertain write", [] {
    Silent desk;
    desk.ask("INCR a");
    desk.now += member::Timeouts::kDefaultUs;
    desk.wait();
    desk.ask("GET", true);
    desk.wait();
    const bool has_waited = desk.questions.empty();
    desk.answer(1, Outcome::done);
    desk.ask("GET", true);
    desk.wait();
    return has_waited && desk.questions.size() == 1;
  });
}

TEST_CASE("coordinator: copies answer a read when a majority has the same version", "[data]") {
  Silent desk;
  desk.ask("GET", true);
  desk.coordinator.tick();
  CHECK(desk.questions.empty());
  desk.wait();
  REQUIRE(desk.questions.size() == 1);
  desk.say(2, 7);
  desk.say(2, 7);
  desk.say(3, 8);
  CHECK(desk.ends == Ends{});
  desk.say(3, 7);
  CHECK(desk.ends == Ends{"GET: done=7"});
  // The primary's own answer comes too late.
  desk.answer(0, Outcome::done);
  CHECK(desk.ends.size() == 1);
  CHECK(desk.coordinator.agreed() == 1);
}

TEST_CASE("coordinator: of an absent key only copies at the same place agree", "[data]") {
  Silent desk;
  desk.ask("GET", true);
  desk.wait();
  desk.say(2, 0, 5);
  desk.say(3, 0, 6);
  CHECK(desk.ends == Ends{});
  desk.say(2, 0, 6);
  CHECK(desk.ends == Ends{"GET: done=0"});
}

TEST_CASE("coordinator: of several keys only copies at the same place agree", "[data]") {
  Silent desk;
  desk.coordinator.submit(
      {.connection = 1, .is_read = true, .content = "MGET", .has_keys = true},
      [&](Outcome /*outcome*/, std::string&& reply) { desk.ends.push_back(std::move(reply)); });
  desk.wait();
  REQUIRE(desk.questions.size() == 1);
  desk.say(2, 7, 5);
  desk.say(3, 7, 6);
  CHECK(desk.ends == Ends{});
  desk.say(2, 8, 6);
  CHECK(desk.ends == Ends{"=8"});
}

TEST_CASE("coordinator: while a partition moves the newcomers have to agree as well", "[data]") {
  Silent desk;
  desk.placement.future = {NodeNumber{4}, NodeNumber{5}};
  desk.ask("GET", true);
  desk.wait();
  for (uint16_t node = 2; node <= 4; ++node) desk.say(node, 7);
  CHECK(desk.ends == Ends{});
  desk.say(5, 7);
  CHECK(desk.ends.size() == 1);
}

TEST_CASE("coordinator: copies are not asked behind other requests of the connection", "[data]") {
  Silent desk;
  desk.ask("SET");
  desk.ask("GET", true);
  desk.wait();
  CHECK(desk.questions.empty());
  desk.answer(0, Outcome::done);
  desk.wait();
  REQUIRE(desk.questions.size() == 1);
  // One that comes behind it counts as well.
  desk.ask("SET 2");
  desk.say(2, 7);
  desk.say(3, 7);
  CHECK(desk.ends == Ends{"SET: done"});
}

TEST_CASE("coordinator: what copies said in an earlier epoch doesn't count", "[data]") {
  Silent desk;
  desk.ask("GET", true);
  desk.wait();
  desk.say(2, 7);
  desk.begin_epoch(2);
  desk.say(3, 7);
  CHECK(desk.ends == Ends{});
}

TEST_CASE("coordinator: what copies may not answer shows when they do", "[data]") {
  testing::tell("data: copies answer in front of others", [] {
    Silent desk;
    desk.ask("GET", true);
    desk.ask("SET");
    desk.wait();
    return desk.questions.empty();
  });
  testing::tell("data: copies answer in front of others", [] {
    Silent desk;
    desk.ask("GET", true);
    desk.ask("SET");
    desk.answer(1, Outcome::done);
    desk.wait();
    return desk.questions.empty();
  });
  testing::tell("data: one copy answers a read", [] {
    Silent desk;
    desk.ask("GET", true);
    desk.wait();
    desk.say(2, 7);
    return desk.ends.empty();
  });
  testing::tell("data: absent keys agree anywhere", [] {
    Silent desk;
    desk.ask("GET", true);
    desk.wait();
    desk.say(2, 0, 5);
    desk.say(3, 0, 6);
    return desk.ends.empty();
  });
  testing::tell("data: newcomers are not asked for a read", [] {
    Silent desk;
    desk.placement.future = {NodeNumber{4}, NodeNumber{5}};
    desk.ask("GET", true);
    desk.wait();
    desk.say(2, 7);
    desk.say(3, 7);
    return desk.ends.empty();
  });
}

}  // namespace
}  // namespace quoris::data

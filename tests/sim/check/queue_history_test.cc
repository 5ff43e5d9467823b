#include "sim/check/queue_history.h"

#include <catch2/catch.hpp>

namespace quoris::sim {

namespace {

// Elements 0 and 1 were pushed in one pipeline, from 10 to 20 us.
QueueHistory two_pushes() {
  const QueueHistory::Push push{.outcome = Outcome::ok, .sent_us = 10, .ended_us = 20};
  return {.pushes = {push, push}, .pops = {}, .queued = {}, .moved = {}};
}

QueueHistory::Pop pop_at(uint64_t sent_us, std::optional<size_t> element, bool moves = false) {
  return {.moves = moves,
          .outcome = Outcome::ok,
          .element = element,
          .sent_us = sent_us,
          .ended_us = sent_us + 10};
}

TEST_CASE("queue history: only an uncertain BLPOP explains a missing element", "[sim]") {
  QueueHistory history = two_pushes();
  history.queued = {1};
  history.pops = {{.moves = true}, {.outcome = Outcome::refused}};
  CHECK_THAT(history.check_queue(), Catch::Contains("is lost"));
  history.pops.emplace_back();
  CHECK(history.check_queue().empty());
}

TEST_CASE("queue history: only a fault or other pops explain a late wake-up", "[sim]") {
  QueueHistory history = two_pushes();
  history.wake_us_max = 100;
  history.pops = {pop_at(20, 0),
                  {.outcome = Outcome::ok, .element = 1, .ended_us = 200, .undelayed_since_us = 0}};
  CHECK_THAT(history.check_queue(), Catch::Contains("a late wake-up"));
  SECTION("a fault") { history.pops[1].undelayed_since_us = 100; }
  SECTION("another pop") { history.pops[0].ended_us = 100; }
  SECTION("a late push") { history.pushes[1].ended_us = 100; }
  CHECK(history.check_queue().empty());
}

TEST_CASE("queue history: an element is in one place", "[sim]") {
  QueueHistory history = two_pushes();
  history.pops = {pop_at(30, 0), pop_at(50, 1, true)};
  history.moved = {1};
  CHECK(history.check_queue().empty());
  SECTION("popped twice") { history.pops.push_back(pop_at(70, 0)); }
  SECTION("popped and queued") { history.queued = {0}; }
  SECTION("popped and moved") { history.moved = {0, 1}; }
  SECTION("moved to nowhere") { history.moved = {}; }
  CHECK(!history.check_queue().empty());
}

TEST_CASE("queue history: elements leave in their producer's order", "[sim]") {
  QueueHistory history = two_pushes();
  history.pops = {pop_at(30, 1), pop_at(35, 0)};
  CHECK(history.check_queue().empty());
  history.pops[1] = pop_at(50, 0);
  CHECK_THAT(history.check_queue(), Catch::Contains("overtaken"));
  history.pushes[1].producer = 1;
  CHECK(history.check_queue().empty());
}

TEST_CASE("queue history: a pop does not time out beside an element", "[sim]") {
  QueueHistory history = two_pushes();
  history.queued = {0, 1};
  history.pops = {pop_at(15, std::nullopt)};
  CHECK(history.check_queue().empty());
  history.pops = {pop_at(30, std::nullopt)};
  CHECK_THAT(history.check_queue(), Catch::Contains("timed out"));
}

TEST_CASE("queue history: a refused element never shows", "[sim]") {
  QueueHistory history = two_pushes();
  history.queued = {0, 1};
  CHECK(history.check_origins().empty());
  history.pushes[1].outcome = Outcome::refused;
  CHECK(!history.check_origins().empty());
}

}  // namespace

}  // namespace quoris::sim

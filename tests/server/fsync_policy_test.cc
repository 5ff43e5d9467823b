// The default fsync policy, and what a node reports about a weaker one.
#include <algorithm>
#include <catch2/catch.hpp>

#include "monitoring/verdict/verdict.h"
#include "persistence/check.h"
#include "persistence/paths.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::fsync_policy_test {
namespace {

constexpr std::string_view kOk = "+OK\r\n";

Verdict verdict_at(DurableMachine& machine) { return verdict_of(machine.node().modules()); }

auto lines_with(const DurableMachine& machine, std::string_view text) {
  return std::ranges::count_if(machine.log_lines(),
                               [text](const std::string& line) { return has(line, text); });
}

}  // namespace

TEST_CASE("fsync policy: by default a power cut loses nothing, and nothing is reported") {
  DurableMachine machine;
  REQUIRE(machine.start());
  REQUIRE(machine.ask({"SET", "lock", "1"}) == kOk);
  CHECK(machine.node().storage().durability().is_synced());
  machine.crash();
  REQUIRE(machine.start());
  CHECK(machine.ask({"EXISTS", "lock"}) == ":1\r\n");
  CHECK(verdict_at(machine).describe().empty());
  CHECK(lines_with(machine, "power cut") == 0);
}

TEST_CASE("fsync policy: a weaker one is a notice and one line, except for a cache") {
  const bool is_cache = GENERATE(false, true);
  DurableMachine machine;
  machine.set("appendfsync", GENERATE("everysec", "no"));
  if (is_cache) machine.set("maxmemory-policy", "allkeys-lru");
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).is_green());
  CHECK(verdict_at(machine).has(Condition::not_durable) == !is_cache);
  CHECK(lines_with(machine, "a power cut can lose") == (is_cache ? 0 : 1));
  machine.crash();
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).is_green() == is_cache);
}

TEST_CASE("fsync policy: a standalone node reports a power cut until it is acknowledged") {
  DurableMachine machine;
  REQUIRE(machine.start());
  REQUIRE(machine.ask({"CONFIG", "SET", "appendfsync", "everysec"}) == kOk);
  machine.crash();
  machine.set("appendfsync", "always");
  for (int life = 0; life < 2; ++life) {
    REQUIRE(machine.start());
    CHECK(verdict_at(machine).has(Condition::possible_loss));
    machine.kill();
  }
  CHECK(lines_with(machine, "may have lost acknowledged writes") == 2);
  REQUIRE(machine.start());
  CHECK(machine.ask({"CLUSTER", "ACKNOWLEDGE"}) == kOk);
  machine.advance_ms(200);
  CHECK(verdict_at(machine).is_green());
  machine.crash();
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).is_green());
}

TEST_CASE("fsync policy: a standalone node reports a remount") {
  DurableMachine machine;
  machine.set("appendfsync", "everysec");
  REQUIRE(machine.start());
  machine.kill();
  machine.disk().remount(machine.rng);
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).has(Condition::possible_loss));
  CHECK(machine.ask({"CLUSTER", "ACKNOWLEDGE"}) == kOk);
  machine.kill();
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).is_green());
}

TEST_CASE("fsync policy: a standalone node reports the lost end of its log") {
  fails_with("loss: a standalone node ignores its end mark");
  const bool is_lost = GENERATE(false, true);
  DurableMachine machine;
  machine.set("appendfsync", GENERATE("always", "everysec"));
  REQUIRE(machine.start());
  REQUIRE(machine.ask({"SET", "kept", "1"}) == kOk);
  const persistence::AppendLog::Start log =
      machine.node().storage().durability().written_segments();
  REQUIRE(machine.ask({"SET", "last", "1"}) == kOk);
  machine.kill();
  if (is_lost) {
    const persistence::LogPosition begin = log.segments.back().begin;
    machine.disk().cut_off(
        persistence::join(DurableMachine::kDirectory, persistence::segment_name(begin)),
        persistence::segment_offset(begin, log.end));
  }
  std::string said;
  REQUIRE(persistence::check_directory(machine.disk(), DurableMachine::kDirectory,
                                       [&said](std::string_view line) { said += line; }));
  CHECK(has(said, "WRITES ARE MISSING") == is_lost);
  for (int life = 0; life < 2; ++life) {
    REQUIRE(machine.start());
    CHECK(machine.ask({"EXISTS", "kept", "last"}) == (is_lost ? ":1\r\n" : ":2\r\n"));
    CHECK(verdict_at(machine).has(Condition::possible_loss) == is_lost);
    machine.kill();
  }
}

TEST_CASE("fsync policy: a kill, or a power cut after a stop, is no loss") {
  DurableMachine machine;
  machine.set("appendfsync", "everysec");
  REQUIRE(machine.start());
  machine.kill();
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).is_green());
  machine.node().shutdown({}, [] {});
  machine.advance_ms(1'000);
  REQUIRE(machine.edge().stopped_with == 0);
  machine.crash();
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).is_green());
}

TEST_CASE("fsync policy: `always` counts once the earlier writes are fsynced") {
  const bool is_synced = GENERATE(false, true);
  DurableMachine machine;
  machine.set("appendfsync", "no");
  REQUIRE(machine.start());
  REQUIRE(machine.ask({"SET", "a", "1"}) == kOk);
  machine.set("appendfsync", "always");
  if (is_synced) machine.advance_ms(1'000);
  machine.crash();
  REQUIRE(machine.start());
  CHECK(verdict_at(machine).is_green() == is_synced);
}

TEST_CASE("fsync policy: every member shows the notice until all run `always`") {
  ThreeMembers members;
  const auto shows = [&] { return verdict_at(members.machine(0)).has(Condition::not_durable); };
  CHECK_FALSE(shows());
  REQUIRE(members.ask(2, {"CLUSTER", "CONFIG", "LOCAL", "appendfsync", "everysec"}) == kOk);
  CHECK(members.run_until(shows));
  REQUIRE(members.ask(2, {"CLUSTER", "CONFIG", "LOCAL", "appendfsync", "always"}) == kOk);
  REQUIRE(members.run_until([&] { return !shows(); }));
}

}  // namespace quoris::server::fsync_policy_test

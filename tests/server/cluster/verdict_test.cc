// The verdict of a cluster, and /health/ok-to-stop.
#include "monitoring/verdict/verdict.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "monitoring/readiness.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

class JudgedMembers : public ThreeMembers {
 public:
  explicit JudgedMembers(size_t spare = 0) : ThreeMembers(spare, 0) { await_green(); }

  Modules& modules(size_t index) { return machine(index).node().modules(); }

  Verdict verdict(size_t index = 0) { return verdict_of(modules(index)); }

  bool shows(Condition condition, size_t index = 0) {
    return run_until([&] { return verdict(index).has(condition); }, 5'000);
  }

  // Runs until a person is shown only this condition, with `next` in its outlook.
  ActiveCondition await_only(std::string_view text, std::string_view next,
                             uint64_t patience_ms = 10'000) {
    std::vector<ActiveCondition> causes;
    const bool is_alone = run_until(
        [&] {
          causes = verdict().conditions;
          std::erase_if(causes,
                        [](const ActiveCondition& each) { return !each.caused_by.empty(); });
          return causes.size() == 1 && causes[0].text().starts_with(text) &&
                 has(causes[0].next, next);
        },
        patience_ms);
    INFO(ask(0, {"INFO", "conditions"}));
    REQUIRE(is_alone);
    return causes[0];
  }

  bool may_stop(size_t index) { return why_not_ok_to_stop(modules(index)).empty(); }

  void await_green() {
    const bool is_green = run_until([this] { return verdict().is_green(); });
    INFO(verdict().describe());
    REQUIRE(is_green);
  }
};

}  // namespace

TEST_CASE("verdict: each condition has one row", "[server]") {
  const auto rows = condition_rows();
  for (size_t i = 0; i < rows.size(); ++i) {
    const ConditionRow& row = condition_row(static_cast<Condition>(i));
    CHECK(find_condition(row.name) == &row);
    CHECK(row.remedy.ends_with('.'));
    if (row.is_unready || row.is_unavailable) CHECK(row.severity != Severity::notice);
  }
}

TEST_CASE("verdict: a later release's condition counts with its own severity", "[server]") {
  Verdict verdict;
  verdict.add(ReportedCondition{.name = "new-advice"}, "n2");
  CHECK(verdict.is_green());
  verdict.add(ReportedCondition{.name = "new-fault", .severity = 9, .detail = "a\r\nb"}, "n2");
  CHECK(verdict.health() == "degraded");
  CHECK(verdict.conditions.front().text() == "n2: a\\r\\nb");
}

TEST_CASE("verdict: every node shows a member's condition until it ends", "[server]") {
  fails_with("verdict: the conditions of other members are ignored");
  JudgedMembers members;
  RaisedConditions& raised = members.modules(2).runtime.conditions();
  raised.raise(Condition::certificate_expired, "it has expired");
  REQUIRE(members.shows(Condition::certificate_expired));
  CHECK(members.verdict().conditions.front().text() == "n3: it has expired");
  CHECK(why_not_ready(members.modules(0)).empty());
  raised.clear(Condition::certificate_expired);
  members.await_green();
}

TEST_CASE("verdict: a new user leaves the cluster green", "[server]") {
  JudgedMembers members;
  members.run(3'500);
  REQUIRE(members.ask(0, {"ACL", "SETUSER", "ann"}) == "+OK\r\n");
  CHECK_FALSE(members.run_until([&] { return !members.verdict(1).is_green(); }, 1'500));
}

TEST_CASE("verdict: two remaining nodes of three are not green", "[server]") {
  fails_with("verdict: a cluster with too few replicas is green");
  JudgedMembers members;
  members.kill(2);
  REQUIRE(members.run_until([&] { return has(members.verdict().describe(), "n3 is DOWN"); }));
  REQUIRE(members.ask(0, {"CLUSTER", "REMOVE", "n3"}).starts_with('+'));
  REQUIRE(members.run_until([&] { return members.is_settled("2"); }));
  REQUIRE_FALSE(members.run_until([&] { return members.verdict().is_green(); }, 2'000));
  members.set_factor("2");
  members.await_green();
}

TEST_CASE("verdict: a dead node is one cause, and the cluster says why it waits", "[server]") {
  JudgedMembers members(0);
  REQUIRE(members.ask(0, {"CONFIG", "SET", "heal-after", "5"}) == "+OK\r\n");
  members.kill(2);
  members.await_only("n3 is DOWN", "no other node can take its replicas");
  members.run(2'000);  // for the primary's report
  const ActiveCondition cause =
      members.await_only("n3 is DOWN", "no other node can take its replicas");
  CHECK(cause.effect ==
        "All keys are available at QUORUM. One more failure can make keys unavailable.");
  CHECK(members.verdict().has(Condition::not_settled));
  CHECK(members.verdict().has(Condition::no_failure_tolerated));
  members.await_only("n3 is DOWN",
                     "because only 2 healthy members remain for 3 replicas (heal-blocked)");
  members.kill(1);
  REQUIRE(members.shows(Condition::no_majority));
  for (const ActiveCondition& each : members.verdict().conditions) {
    CHECK(each.next.empty());
    CHECK_FALSE(has(each.effect, "are available"));
  }
}

TEST_CASE("verdict: healing begins when it was announced", "[server]") {
  JudgedMembers members(1);
  static_cast<void>(members.begin_life(3));
  REQUIRE(members.run_until([&] { return has(members.ask(0, {"NODES"}), "n4"); }));
  members.await_green();
  REQUIRE(members.ask(0, {"CONFIG", "SET", "heal-after", "8"}) == "+OK\r\n");
  REQUIRE(members.ask(0, {"CONFIG", "SET", "forget-after", "600"}) == "+OK\r\n");
  members.kill(2);
  members.await_only("n3 is DOWN", "starts to rebuild its replicas on other nodes in about 4 s");
  const uint64_t announced_ms = members.now_ms();
  REQUIRE(
      members.run_until([&] { return members.verdict().has(Condition::member_vacated); }, 6'000));
  CHECK(members.now_ms() - announced_ms > 2'000);
  members.await_only("n3 is vacated", "removes it about 10 min after", 30'000);
}

TEST_CASE("STATUS DISKS: all members answer", "[server]") {
  ThreeMembers members(0, 0);
  const std::string disks = members.ask(0, {"STATUS", "DISKS"});
  for (const char* const name : {"n1", "n2", "n3"}) CHECK(has(disks, name));
}

TEST_CASE("verdict: a cluster that holds writes is not green", "[server]") {
  JudgedMembers members;
  REQUIRE(members.ask(1, {"CLIENT", "PAUSE", "60000", "WRITE"}) == "+OK\r\n");
  CHECK(members.shows(Condition::writes_paused));
  REQUIRE(members.ask(1, {"CLIENT", "UNPAUSE"}) == "+OK\r\n");
  members.await_green();
  for (const size_t i : {0, 1, 2})
    REQUIRE(members.ask(i, {"CONFIG", "SET", "min-replicas-to-write", "3"}) == "+OK\r\n");
  for (const size_t i : {0, 1, 2}) CHECK(members.shows(Condition::min_replicas_unmet, i));
}

TEST_CASE("verdict: a node without a majority names quoris recover", "[server]") {
  JudgedMembers members;
  members.kill(1);
  members.kill(2);
  REQUIRE(members.shows(Condition::no_majority));
  CHECK(members.verdict().health() == "unavailable");
  CHECK(has(members.ask(0, {"INFO", "conditions"}), "quoris recover"));
  CHECK_FALSE(members.may_stop(0));
  const auto advises = [](const std::string& line) { return has(line, "quoris recover"); };
  CHECK(members.run_until(
      [&] { return std::ranges::any_of(members.machine(0).log_lines(), advises); }, 20'000));
}

TEST_CASE("verdict: a node with a failing disk doesn't blame the network", "[server]") {
  JudgedMembers members;
  members.world.node(2).disk().fail(sim::SimDisk::Operation::write, {.count = UINT64_MAX});
  REQUIRE(members.ask(0, {"CONFIG", "SET", "rebalance-rate", "2"}) == "+OK\r\n");
  REQUIRE(members.run_until([&] { return !why_not_ready(members.modules(2)).empty(); }));
  CHECK_THAT(why_not_ready(members.modules(2)), Catch::Contains("disk"));
  CHECK(members.shows(Condition::disk_failing));
  CHECK_FALSE(members.may_stop(0));
}

TEST_CASE("verdict: a spare is not ready while no key is available", "[server]") {
  fails_with("member: a node is ready although no key is available");
  JudgedMembers members;
  members.set_factor("1");
  const int64_t holder = raw(members.world.node(0).member().map().partitions[0].primary.node);
  size_t lost = 0;
  while (members.number_of(lost) != holder) ++lost;
  members.kill(lost);
  members.run(6'000);
  CHECK(why_not_ready(members.modules((lost + 1) % 3)) ==
        "no key has a majority of its replicas up");
}

TEST_CASE("verdict: a split is advised only beside a spare", "[server]") {
  JudgedMembers members(1);
  members.modules(1).runtime.conditions().raise(Condition::memory_high);
  REQUIRE(members.shows(Condition::memory_high));
  CHECK_FALSE(members.verdict().has(Condition::split_advised));
  static_cast<void>(members.begin_life(3));
  CHECK(members.shows(Condition::split_advised));
  members.await_green();
}

TEST_CASE("ok-to-stop: not from another node's drain until it is back in sync", "[server]") {
  fails_with("verdict: a node may stop while another one drains");
  JudgedMembers members;
  REQUIRE(members.may_stop(0));
  REQUIRE(members.ask(2, {"CONFIG", "SET", "shutdown-drain-time", "20000"}) == "+OK\r\n");
  members.machine(2).node().shutdown({}, [] {});
  REQUIRE(members.shows(Condition::stopping));
  REQUIRE_FALSE(members.run_until([&] { return members.may_stop(0); }, 1'500));
  members.kill(2);
  CHECK_FALSE(members.run_until([&] { return members.may_stop(0); }, 2'000));
  REQUIRE(members.ask(0, {"SET", "k", "1"}) == "+OK\r\n");
  REQUIRE(members.begin_life(2));
  REQUIRE(members.run_until([&] { return members.may_stop(0); }));
  CHECK(members.modules(2).shared_data->replication().replica(PartitionIndex{0}).is_in_sync);
}

}  // namespace quoris::server

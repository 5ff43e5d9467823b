#include "server/runtime/write_gate.h"

#include <catch2/catch.hpp>
#include <set>

#include "tests/server/node_fixture.h"

namespace quoris::server::write_gate_test {
namespace {

using Action = GateAction;
using Reason = GateReason;
using Reasons = std::set<Reason>;

Reasons operator+(Reasons first, const Reasons& second) {
  first.insert(second.begin(), second.end());
  return first;
}

struct Expected {
  Action action{};
  Reasons held_by{};
  Reasons refused_by{};
};

// The table as its callers see it: by action.
std::vector<Expected> expectations() {
  using enum GateReason;
  const Reasons no_data{newcomer, founding, forming, recovering, merging};
  const Reasons paused{writes_paused, reads_paused, all_paused, switchover, switchover_sealed};
  const Reasons bad_disk{log_failing, snapshot_failed};
  const Reasons frozen = no_data + Reasons{log_failing, sealed};
  const Reasons no_space{disk_exhausted};
  return {
      {Action::client_command, {all_paused}},
      {Action::client_read, {reads_paused, all_paused}, {stale, copying_source, never_synced}},
      {Action::client_write, paused + Reasons{final_sync}, {following}},
      {Action::leased_write, {awaiting_map}},
      {Action::use_data, {founding}, {newcomer, forming}},
      {Action::route, {splitting}, {split_overdue}},
      {Action::retry_blocked, paused + Reasons{splitting, split_overdue}},
      {Action::exec_in_place, {}, {following, switchover_sealed}},
      {Action::run_requests, {sealed}},
      {Action::run_command, {}, {recovering}},
      {Action::run_on_data, {}, {newcomer, merging}},
      {Action::write, {}, {log_failing, snapshot_required}},
      {Action::unmetered_write, {disk_scarce}},
      {Action::forwarded_write, {}, {switchover_sealed}},
      {Action::expire_on_read, paused + bad_disk + no_space, {following}},
      {Action::expire_on_write, bad_disk, {following}},
      {Action::read_store, no_data},
      {Action::maintain, frozen},
      {Action::expire, frozen + paused + no_space, {following, copying_source}},
      {Action::evict, no_data + paused, {following}},
      {Action::retry_claims, frozen + paused + bad_disk + no_space},
      {Action::write_marker, bad_disk},
      {Action::insert_in_journal, frozen + no_space, {following, switchover_sealed}},
      {Action::connect_to_source, no_data + Reasons{stopping}},
      {Action::apply_source, frozen + paused, {snapshot_failed, disk_full}},
      {Action::lead, bad_disk},
  };
}

// Returns the code of the command's error, "runs" or "waits".
std::string outcome(const Reasons& reasons, std::initializer_list<std::string_view> words) {
  TestNode node;
  TestClient client = node.connect();
  for (const Reason reason : reasons) node.node().runtime().gate().set(reason, true);
  const std::string reply = client.ask(words);
  if (reply.empty()) return "waits";
  return reply[0] == '-' ? reply.substr(1, reply.find(' ') - 1) : "runs";
}

std::string ping_get_set(const Reasons& reasons) {
  return outcome(reasons, {"PING"}) + " " + outcome(reasons, {"GET", "k"}) + " " +
         outcome(reasons, {"SET", "k", "v"});
}

}  // namespace

TEST_CASE("write gate: every reason with every action", "[gate]") {
  const std::vector<Expected> all = expectations();
  REQUIRE(all.size() == static_cast<size_t>(Action::lead) + 1);
  WriteGate gate;
  for (const GateRow& row : gate_rows()) {
    gate.set(row.reason, true);
    for (const Expected& expected : all) {
      CAPTURE(row.reason, expected.action);
      const bool is_held = expected.held_by.contains(row.reason);
      const bool is_refused = expected.refused_by.contains(row.reason);
      CHECK(gate.holds(expected.action) == is_held);
      CHECK(gate.refuses(expected.action) == is_refused);
      CHECK(gate.allows(expected.action) == (!is_held && !is_refused));
    }
    gate.set(row.reason, false);
  }
}

TEST_CASE("write gate: an action waits for the last of its reasons", "[gate]") {
  WriteGate gate;
  gate.set(Reason::writes_paused, true);
  gate.set(Reason::log_failing, true);
  gate.set(Reason::log_failing, true);
  gate.set(Reason::writes_paused, false);
  CHECK(gate.holds(Action::expire));
  CHECK(gate.allows(Action::evict));
  gate.set(Reason::log_failing, false);
  CHECK(gate.allows(Action::expire));
}

TEST_CASE("write gate: a reason alone holds or refuses a client's commands", "[gate]") {
  CHECK(ping_get_set({}) == "runs runs runs");
  for (const Reason reason : {Reason::newcomer, Reason::forming, Reason::split_overdue,
                              Reason::merging, Reason::copying_source}) {
    CAPTURE(reason);
    CHECK(ping_get_set({reason}) == "runs LOADING LOADING");
  }
  for (const Reason reason : {Reason::founding, Reason::splitting, Reason::reads_paused}) {
    CAPTURE(reason);
    CHECK(ping_get_set({reason}) == "runs waits waits");
  }
  for (const Reason reason : {Reason::writes_paused, Reason::awaiting_map, Reason::switchover,
                              Reason::switchover_sealed}) {
    CAPTURE(reason);
    CHECK(ping_get_set({reason}) == "runs runs waits");
  }
  CHECK(ping_get_set({Reason::recovering}) == "LOADING LOADING LOADING");
  CHECK(ping_get_set({Reason::following}) == "runs runs READONLY");
  CHECK(ping_get_set({Reason::all_paused}) == "waits waits waits");
  CHECK(ping_get_set({Reason::sealed}) == "waits waits waits");
}

TEST_CASE("write gate: a refusal precedes a hold, and the earlier reason gives the error",
          "[gate]") {
  CHECK(ping_get_set({Reason::following, Reason::all_paused}) == "waits waits READONLY");
  CHECK(ping_get_set({Reason::following, Reason::merging}) == "runs LOADING LOADING");
  CHECK(ping_get_set({Reason::following, Reason::copying_source}) == "runs LOADING READONLY");
  WriteGate gate;
  gate.set(Reason::copying_source, true);
  gate.set(Reason::stale, true);
  CHECK(gate.error(Action::client_read).starts_with("MASTERDOWN "));
}

}  // namespace quoris::server::write_gate_test

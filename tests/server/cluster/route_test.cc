// The route of a lone command of each kind, for each connection and placement.
#include <catch2/catch.hpp>
#include <string_view>
#include <vector>

#include "admin/rows/rows.h"
#include "routing/pipeline/planner.h"

namespace quoris::server::route_test {
namespace {

using enum KeySpread;

constexpr ConnectionPolicy at_level(Level level) {
  return {.levels = {.read = level, .write = level},
          .has_transactions = true,
          .has_atomic_writes = true};
}

constexpr ConnectionPolicy toggled(ConnectionPolicy policy, bool ConnectionPolicy::*flag) {
  policy.*flag = !(policy.*flag);
  return policy;
}

constexpr auto kDefault = at_level(Level::quorum);
constexpr auto kOne = at_level(Level::one);
constexpr auto kAll = at_level(Level::all);
constexpr auto kStrict = toggled(kDefault, &ConnectionPolicy::is_strict);
constexpr auto kStrictOne = toggled(kOne, &ConnectionPolicy::is_strict);
constexpr auto kAtomic = toggled(kDefault, &ConnectionPolicy::has_atomic_commands);
constexpr auto kAtomicOne = toggled(kOne, &ConnectionPolicy::has_atomic_commands);
constexpr auto kNotAtomic = toggled(kDefault, &ConnectionPolicy::has_atomic_writes);
constexpr auto kNever = toggled(kNotAtomic, &ConnectionPolicy::skips_snapshots);
constexpr auto kLink = toggled(kDefault, &ConnectionPolicy::has_fixed_routes);
constexpr auto kDebugged = toggled(kDefault, &ConnectionPolicy::is_debugged);
constexpr ConnectionPolicy kSlots{.levels = kOne.levels, .routes_itself = true};

struct Answers {
  bool can_skip_primary = true;
  ReplicaRead replica_read = ReplicaRead::ready;
  bool may_start = true;
};

constexpr Answers kNoHint{.can_skip_primary = false};
constexpr Answers kWaits{.replica_read = ReplicaRead::waits};
constexpr Answers kDeclined{.replica_read = ReplicaRead::declined};
constexpr Answers kBehindWork{.may_start = false};

struct FixedProbe final : RouteProbe {
  [[nodiscard]] bool can_skip_primary() const override { return answers.can_skip_primary; }

  [[nodiscard]] LocalKeys local_keys() const override { return {.are_readable = true}; }

  [[nodiscard]] ReplicaRead replica_read() const override { return answers.replica_read; }

  [[nodiscard]] bool may_start(const member::OrderedWork& /*work*/) const override {
    return answers.may_start;
  }

  Answers answers;
};

struct Row {
  std::string_view command;
  ConnectionPolicy policy;
  KeyPlacement placement;
  std::string_view route;
  Answers answers = {};
};

void check_rows(const std::vector<Row>& rows) {
  static const command::CommandTable table(command_families());
  static const FactTable facts(table);
  const KeyLayout layout;
  const resp::RequestReader no_input;
  for (const Row& row : rows) {
    INFO("row " << &row - rows.data() << ": " << row.command);
    FixedProbe probe;
    probe.answers = row.answers;
    const PipelineWindow window(facts, {.key_layout = layout, .partitions = 512}, no_input, 0,
                                facts.look_up({&row.command, 1}));
    const Situation situation{.policy = row.policy, .placement = row.placement};
    CHECK(route_name(next_step(window, situation, probe).route) == row.route);
  }
}

TEST_CASE("route: commands with one key", "[server]") {
  check_rows({
      {"GET", kDefault, {}, "primary"},
      {"GET", kDefault, {.has_replica = true}, "local replica"},
      {"GET", kDefault, {.has_replica = true, .is_primary = true}, "local replica"},
      {"GET", kDefault, {.is_primary = true}, "in place"},
      {"GET", kDefault, {.has_replica = true}, "barrier", kWaits},
      {"GET", kDefault, {.has_replica = true}, "primary", kDeclined},
      {"GET", kDefault, {.has_replica = true, .is_primary = true}, "in place", kDeclined},
      {"GET", kAll, {.has_replica = true}, "primary"},
      {"GET", kDefault, {.has_replica = true, .is_cut_off = true}, "cut off"},
      {"GET", kOne, {}, "hint"},
      {"GET", kOne, {.is_cut_off = true}, "primary", kNoHint},
      {"GET", kSlots, {.has_replica = true, .is_moved = true}, "moved"},
      {"SET", kDefault, {.has_replica = true}, "primary"},
      {"SET", kDefault, {.is_primary = true}, "in place"},
      {"SET", kOne, {.is_cut_off = true}, "hint"},
      {"SET", kOne, {.is_cut_off = true}, "cut off", kNoHint},
      {"SET", kStrictOne, {}, "primary"},
      {"SET", kSlots, {.is_primary = true}, "in place"},
      {"SET", kLink, {.is_sequenced = true}, "sequencer"},
  });
}

TEST_CASE("route: commands that can be split by key", "[server]") {
  check_rows({
      {"MGET", kDefault, {.spread = unsharded, .is_primary = true}, "in place"},
      {"MGET", kDefault, {.spread = one_slot}, "split"},
      {"MGET", kDefault, {.spread = several_slots}, "snapshot"},
      {"MGET", kDefault, {.spread = several_slots, .has_replica = true}, "local replica"},
      {"MGET", kDefault, {.spread = several_slots, .has_replica = true}, "barrier", kWaits},
      {"MGET", kDefault, {.spread = several_slots, .has_replica = true}, "snapshot", kDeclined},
      {"MGET", kAll, {.spread = several_slots, .has_replica = true}, "snapshot"},
      {"MGET", kOne, {.spread = several_slots}, "split", kNoHint},
      {"MGET", kStrict, {.spread = several_slots, .has_replica = true}, "local replica"},
      {"MGET", kStrict, {.spread = several_slots}, "snapshot"},
      {"MGET", kStrict, {.spread = several_slots}, "sequencer", kBehindWork},
      {"MGET", kStrict, {.spread = one_slot}, "primary"},
      {"MGET", kAtomic, {.spread = several_slots}, "sequencer"},
      {"MGET", kNever, {.spread = several_slots}, "split", kBehindWork},
      {"MGET", toggled(kNever, &ConnectionPolicy::is_strict), {.spread = several_slots}, "split",
       kBehindWork},
      {"MGET", kSlots, {.spread = several_slots}, "cross slot"},
      {"EXISTS", kDefault, {.spread = several_slots}, "snapshot"},
      {"TOUCH", kDefault, {.spread = several_slots}, "snapshot"},
      {"JSON.MGET", kDefault, {.spread = several_slots}, "snapshot"},
      {"MSET", kDefault, {.spread = one_slot}, "primary"},
      {"MSET", kDefault, {.spread = several_slots}, "sequencer"},
      {"MSET", kDefault, {.spread = several_slots, .is_oversized = true}, "split"},
      {"MSET", kStrict, {.spread = several_slots, .is_oversized = true}, "sequencer"},
      {"MSET",
       toggled(kNotAtomic, &ConnectionPolicy::is_strict),
       {.spread = several_slots},
       "split"},
      {"MSET", kDefault, {.spread = malformed}, "split"},
      {"MSET", kNotAtomic, {.spread = several_slots}, "split"},
      {"MSET", kLink, {.spread = several_slots}, "split"},
      {"MSET", kOne, {.spread = several_slots}, "hint"},
      {"MSET", kOne, {.spread = several_slots}, "split", kNoHint},
      {"MSET", kAtomicOne, {.spread = several_slots}, "sequencer"},
      {"DEL", kAtomicOne, {}, "hint"},
      {"DEL", kNotAtomic, {}, "primary"},
  });
}

TEST_CASE("route: blocking commands", "[server]") {
  check_rows({
      {"BLPOP", kDefault, {.is_primary = true, .may_block = true}, "blocking"},
      {"BLPOP", kDefault, {.may_block = true}, "blocking"},
      {"BLPOP", kDefault, {.spread = several_slots, .may_block = true}, "blocking"},
      {"BLPOP", kSlots, {.spread = one_slot, .is_moved = true, .may_block = true}, "moved"},
      {"XREAD", kDefault, {.has_replica = true, .may_block = true}, "blocking"},
      {"XREAD", kDefault, {.has_replica = true}, "local replica"},
      {"XREAD", kDefault, {.spread = several_slots}, "sequencer"},
      {"XREADGROUP", kDefault, {}, "primary"},
  });
}

TEST_CASE("route: other commands with several keys or none", "[server]") {
  check_rows({
      {"RENAME", kDefault, {.spread = one_slot}, "primary"},
      {"RENAME", kDefault, {.spread = several_slots}, "sequencer"},
      {"RENAME", kSlots, {.spread = several_slots}, "cross slot"},
      {"SORT", kDefault, {.spread = patterns}, "sequencer"},
      {"SORT", kSlots, {.spread = patterns}, "cross slot"},
      {"EVAL", kDefault, {.spread = no_keys}, "sequencer"},
      {"EVAL", kDefault, {.spread = malformed}, "primary"},
      {"EVAL", kDebugged, {.spread = no_keys, .is_primary = true}, "in place"},
      {"EVAL", kDebugged, {.spread = several_slots}, "cross slot"},
      {"DBSIZE", kDefault, {.spread = no_keys, .has_replica = true}, "split"},
      {"DBSIZE", kAtomic, {.spread = no_keys}, "sequencer"},
      {"DBSIZE", kStrict, {.spread = no_keys}, "split"},
      {"KEYS", kStrict, {.spread = no_keys}, "sequencer"},
      {"FLUSHALL", kStrict, {.spread = no_keys}, "sequencer"},
      {"FLUSHALL", kDefault, {.spread = unsharded}, "primary"},
      {"SWAPDB", kAtomic, {.spread = no_keys}, "split"},
      {"SWAPDB", kStrict, {.spread = no_keys}, "sequencer"},
      {"SCAN", kStrict, {.spread = no_keys}, "split"},
      {"SCAN", kDefault, {.spread = no_keys, .is_sequenced = true}, "sequencer"},
  });
}

}  // namespace
}  // namespace quoris::server::route_test

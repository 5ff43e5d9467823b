// Scenario: what ordered pipelines cost, in round trips between nodes.
//
// Every link between nodes takes 10 ms in each direction, and nothing else takes noticeable time.
// One client, which is not at the sequencer, sends each pipeline of the table several times with
// random keys. The means are reported, and on three nodes they must stay within their limits.
// `scripts/bench pipelines` measures the same table with real processes.
#include <fmt/format.h>

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "base/units.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

class RoundTripsScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  static constexpr size_t kNodesWithLimits = 3;

  [[nodiscard]] std::string_view name() const override { return "round-trips"; }

  void audit() override {
    const SimOptions& options = context().options;
    if (!options.fault_kinds.empty()) return;
    for (const Row& row : rows_) {
      if (row.samples == 0) return fail(fmt::format("'{}' was never measured", row.label));
      const bool has_limit = options.nodes == kNodesWithLimits || row.is_for_any_size;
      if (!has_limit || row.mean() <= row.limit) continue;
      complain(
          fmt::format("{} takes {:.1f} round trips, above {}", row.label, row.mean(), row.limit));
    }
  }

  [[nodiscard]] Words measurements() const override {
    Words lines;
    for (const Row& row : rows_) {
      if (row.samples == 0) continue;
      lines.push_back(fmt::format("{:5.1f} round trips: {}", row.mean(), row.label));
    }
    return lines;
  }

 private:
  static constexpr uint64_t kDelayUs = 10'000;
  // The cluster finishes the previous pipeline's work in this time.
  static constexpr uint64_t kPauseUs = 6 * kDelayUs;
  static constexpr size_t kRounds = 16;
  static constexpr uint64_t kKeys = 4'000;  // of each prefix
  static constexpr uint64_t kLists = 200;
  static constexpr const char* kFindsKey = "return redis.call('INCR', redis.call('GET', KEYS[1]))";

  struct Row {
    std::string_view label;
    double limit = 0;
    size_t repeats = 1;
    // In a word, # stands for a random key's number, % for a random list's number, and = for the
    // number that the last # stood for.
    std::vector<Words> commands;
    bool is_for_any_size = false;  // the limit applies to any number of nodes
    uint64_t total_us = 0;
    uint64_t samples = 0;

    [[nodiscard]] double mean() const {
      return static_cast<double>(total_us) / static_cast<double>(samples * 2 * kDelayUs);
    }
  };

  [[nodiscard]] static std::vector<Row> make_rows() {
    const Words set = {"SET", "string:#", "v"};
    const Words get = {"GET", set[1]};
    const Words mget = {"MGET", set[1], set[1], set[1], set[1], set[1]};
    return {{"GET", 1.2, 1, {get}},
            {"MGET of five keys", 1.2, 1, {mget}},
            {"50 x (MGET of two keys, SET)", 15, 50, {{"MGET", set[1], set[1]}, set}, true},
            {"100 SET", 3, 100, {set}},
            {"MULTI of two keys", 4.5, 1, {{"MULTI"}, set, set, {"EXEC"}}},
            {"a script that finds a key", 4.5, 1, {{"EVAL", kFindsKey, "1", "pointer:#"}}},
            {"50 x (SET, PUBLISH)", 5, 50, {set, {"PUBLISH", "channel", "v"}}},
            {"50 x (MULTI of two keys, SET)", 10, 50, {{"MULTI"}, set, set, {"EXEC"}, set}},
            {"50 x MULTI in one slot",
             3,
             50,
             {{"MULTI"}, {"LPUSH", "log:#", "v"}, {"LTRIM", "log:=", "0", "9"}, {"EXEC"}}},
            {"50 x (RPOPLPUSH, GET)", 10, 50, {{"RPOPLPUSH", "list:%", "done:#"}, {"GET", set[1]}}},
            {"100 x (HSET, LPUSH)", 6, 100, {{"HSET", "job:#", "f", "v"}, {"LPUSH", "jobs", "="}}},
            {"100 x (LPUSH k, LTRIM k)",
             6,
             100,
             {{"LPUSH", "log:#", "v"}, {"LTRIM", "log:=", "0", "9"}}},
            {"SCAN COUNT 1000", 3, 1, {{"SCAN", "0", "COUNT", "1000"}}},
            {"16 GET", 2, 16, {get}},
            {"16 GET in strict order", 3.5, 1, in_strict_order(16, get), true},
            {"MGET of five keys in strict order", 3.5, 1, in_strict_order(1, mget), true},
            {"16 SET", 3, 16, {set}},
            {"16 SET in strict order", 8, 1, in_strict_order(16, set)}};
  }

  [[nodiscard]] static std::vector<Words> in_strict_order(size_t repeats, const Words& command) {
    std::vector<Words> commands = {{"CONSISTENCY", "ORDER", "STRICT"}};
    commands.insert(commands.end(), repeats, command);
    commands.push_back({"CONSISTENCY", "ORDER", "DEFAULT"});
    return commands;
  }

  void begin() override {
    const size_t nodes = context().options.nodes;
    client_.pin((primary_of("").value_or(0) + 1) % nodes);
    std::vector<Words> commands;
    for (uint64_t i = 0; i < kKeys; ++i) {
      commands.push_back({"SET", fmt::format("string:{}", i), "v"});
      commands.push_back({"SET", fmt::format("pointer:{}", i), fmt::format("counter:{}", i)});
      if (i >= kLists) continue;
      commands.push_back({"RPUSH", fmt::format("list:{}", i)});
      commands.back().resize(2 + kRounds, "v");
    }
    send(client_, commands, [this, nodes](const Replies& /*replies*/) {
      for (size_t from = 0; from < nodes; ++from) {
        for (size_t to = 0; to < nodes; ++to) {
          world().network().set_quality(world().machine(from).host(), world().machine(to).host(),
                                        {.latency_us = kDelayUs, .jitter_us = 50});
        }
      }
      measure(0);
    });
  }

  [[nodiscard]] std::vector<Words> draw_pipeline(const Row& row) {
    std::vector<Words> commands;
    uint64_t last = 0;
    for (size_t i = 0; i < row.repeats; ++i) {
      for (Words command : row.commands) {
        for (std::string& word : command) {
          const char mark = word.back();
          if (mark != '#' && mark != '%' && mark != '=') continue;
          if (mark != '=') last = client_.rng().below(mark == '#' ? kKeys : kLists);
          word.replace(word.size() - 1, 1, std::to_string(last));
        }
        commands.push_back(std::move(command));
      }
    }
    return commands;
  }

  // The first round is not counted: in it the node learns that the script needs the sequencer.
  void measure(size_t step) {
    if (is_finished() || step == (kRounds + 1) * rows_.size()) return;
    Row& row = rows_[step % rows_.size()];
    const auto done = [this, &row, step](const Replies& replies) {
      for (const Reply& reply : replies) expect_ok(reply);
      if (step >= rows_.size()) {
        row.total_us += replies.back().ended_us - replies.back().sent_us;
        ++row.samples;
      }
      client_.after(kPauseUs, [this, step] { measure(step + 1); });
    };
    client_.send(draw_pipeline(row), done, context().options.time_us);
  }

  ScriptedClient& client_ = add_client();
  std::vector<Row> rows_ = make_rows();
};

// A cluster with default settings, unless the command line says otherwise.
void configure_round_trips(SimRng& /*rng*/, SimOptions& options) {
  if (!options.is_given("faults")) options.fault_kinds.clear();
  if (!options.is_given("nodes")) options.nodes = RoundTripsScenario::kNodesWithLimits;
  if (!options.is_given("replication-factor")) options.replication_factor = 3;
  if (!options.is_given("partitions")) options.partitions = 512;
  if (!options.is_given("appendfsync")) options.appendfsync = server::AppendFsync::always;
  if (!options.is_given("time")) options.time_us = 70 * kUsPerSecond;
  options.settings = {{"bootstrap-expect", "0"}, {"auto-aof-rewrite-min-size", "64mb"}};
  options.durations.clear();
  options.has_fault_points = options.has_tiny_limits = false;
  options.link = {.latency_us = 50, .jitter_us = 50};
  options.disk_latency_us = 200;
}

}  // namespace

extern constexpr ScenarioRow kRoundTripsScenario = {
    .name = "round-trips",
    .help = "measures pipelines in round trips between nodes; on three nodes each has a limit",
    .permille = 0,
    .is_exclusive = true,
    .configure = &configure_round_trips,
    .make = &make_scenario<RoundTripsScenario>,
    .allows_split = false,
    .tests_relaxed_order = true};

}  // namespace quoris::sim

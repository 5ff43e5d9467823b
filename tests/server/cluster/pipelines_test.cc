// The planner divides each pipeline of pipelines.txt into the steps that the file names.
#include <algorithm>
#include <catch2/catch.hpp>
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "admin/rows/rows.h"
#include "routing/command_order.h"
#include "routing/pipeline/limits.h"
#include "routing/pipeline/planner.h"

namespace quoris::server::pipelines_test {
namespace {

// Returns the parts without their surrounding spaces.
std::vector<std::string> parts_of(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream stream(text);
  for (std::string part; std::getline(stream, part, separator);) {
    part.erase(0, part.find_first_not_of(' '));
    part.erase(part.find_last_not_of(' ') + 1);
    parts.push_back(part);
  }
  return parts;
}

// Stands for the router and its executors. No request is answered, unless the connection waits.
class Connection final : public RouteProbe {
 public:
  Connection(const FactTable& facts, const std::string& circumstances, const std::string& commands)
      : facts_(facts), words_(parts_of(circumstances, ' ')) {
    for (const std::string& command : parts_of(commands, ';')) {
      const size_t times = command.find(" x ");
      const bool repeats = times != std::string::npos;
      const std::string line = (repeats ? command.substr(times + 3) : command) + "\r\n";
      for (int left = repeats ? std::stoi(command) : 1; left > 0; --left)
        REQUIRE(reader_.feed(line, {}) == resp::ReadStatus::ok);
    }
  }

  // The dispatcher refuses a malformed command, so the steps end there.
  std::string steps() {
    std::string text;
    while (position_ < reader_.commands().size() && is_well_formed(at(position_))) {
      const PipelineWindow window(facts_, {layout_, partitions()}, reader_, position_,
                                  at(position_));
      Situation situation = situation_of(window.front());
      PipelineStep step = next_step(window, situation, *this);
      if (step.route == Route::bundle && situation.placement.may_block && !is("data")) {
        situation.decline(step.route);
        step = next_step(window, situation, *this);
      }
      const size_t count = take(step, window.front());
      text += (text.empty() ? "" : ", ") + std::string(route_name(step.route));
      if (count > 1) text += " " + std::to_string(count);
    }
    return text;
  }

  [[nodiscard]] bool can_skip_primary() const override { return is("away"); }

  [[nodiscard]] LocalKeys local_keys() const override {
    return {.are_readable = true,
            .has_barrier = has_barrier_,
            .is_split = situation_of(at(position_)).placement.spread == KeySpread::several_slots,
            .is_led_here = is("primary"),
            .was_held = was_held_};
  }

  [[nodiscard]] ReplicaRead replica_read() const override {
    if (!lanes_.empty()) return ReplicaRead::declined;
    return has_barrier_ ? ReplicaRead::ready : ReplicaRead::waits;
  }

  [[nodiscard]] bool has_all_partitions() const override { return is("primary") || is("replica"); }

  [[nodiscard]] bool finds_data(PartitionIndex /*partition*/) const override { return is("data"); }

  [[nodiscard]] GroupingConditions conditions() const override {
    return {.room = 1'000,
            .has_open_writes = has_open_writes_,
            .is_slots_client = is("slots"),
            .is_tracking = is("tracking"),
            .may_batch_reads = is("sharded") && !is("slots"),
            .avoids_runs = position_ < runs_from_,
            .is_contended = is("contended")};
  }

  [[nodiscard]] bool may_start(const member::OrderedWork& work) const override {
    return lanes_.empty() || work.kind == member::Work::command ||
           (work.is_for_partition() && lanes_ == std::set{work.partition});
  }

  [[nodiscard]] bool may_join_transactions(const Facts& /*facts*/) const override { return true; }

 private:
  [[nodiscard]] bool is(std::string_view word) const { return std::ranges::contains(words_, word); }

  [[nodiscard]] uint32_t partitions() const { return is("sharded") ? 512 : 1; }

  [[nodiscard]] static bool is_well_formed(const Facts& facts) {
    return facts.command->arity_fits(facts.arguments.size());
  }

  [[nodiscard]] Facts at(size_t position) const {
    Facts facts = facts_.look_up(reader_.arguments(reader_.commands()[position]));
    REQUIRE(facts.command != nullptr);
    const uint32_t key = facts.command->prefetch_key;
    if (key == 0 || key >= facts.arguments.size()) return facts;
    facts.key.argument = key;
    if (!is("sharded")) return facts;
    facts.key.slot = layout_.slot_of(facts.arguments[key]);
    facts.key.db = DbIndex{raw(topology::partition_of(facts.key.slot, partitions()))};
    return facts;
  }

  [[nodiscard]] Situation situation_of(const Facts& facts) const {
    const Level level = is("one") ? Level::one : (is("all") ? Level::all : Level::quorum);
    const bool has_transactions = is("sharded") && !is("slots");
    const KeyLocation keys = is("sharded") ? locate_keys(layout_, *facts.command, facts.arguments)
                                           : KeyLocation{.spread = KeySpread::unsharded};
    return {.policy = {.levels = {.read = level, .write = level},
                       .is_strict = has_transactions && !is("relaxed") && !is("one"),
                       .routes_itself = is("slots"),
                       .is_debugged = is("debugger"),
                       .has_transactions = has_transactions,
                       .has_atomic_writes = true},
            .placement = {.spread = keys.spread,
                          .partition = topology::partition_of(keys.slot, partitions()),
                          .has_replica = has_all_partitions(),
                          .is_primary = is("primary"),
                          .is_cut_off = is("isolated"),
                          .is_moved = is("slots") && !is("primary"),
                          .may_block = may_block(*facts.command, facts.arguments)},
            .has_plain_replies = !is("tracking"),
            .has_open_slots = !lanes_.empty(),
            .has_journal = is("followers")};
  }

  [[nodiscard]] bool joins(const PipelineStep& step, const Facts& first, const Facts& last,
                           const BundleSize& size) const {
    if (position_ == reader_.commands().size()) return false;
    const Facts next = at(position_);
    if (may_block(*next.command, next.arguments) && !is("data")) return false;
    if (step.route == Route::segment) {
      return size.commands < pipeline_limits::kCommandsMax &&
             suits_segment(*next.command, next.allows, is("sharded")) &&
             may_join_segment(next, PartitionIndex{raw(first.key.db)}, !is("sharded"));
    }
    return step.route == Route::bundle && !is_bundle_complete(step, *last.command, size) &&
           suits_bundle(*next.command, next.allows, is("sharded")) &&
           may_join_bundle(step, next, first.key.slot);
  }

  // Returns the number of the step's commands.
  size_t take(const PipelineStep& step, const Facts& first) {
    was_held_ = was_held_ || step.skips_barriers;
    runs_from_ = std::max(runs_from_, position_ + step.examined_reads);
    if (step.route == Route::barrier) has_barrier_ = true;
    if (step.route == Route::pause) {
      lanes_.clear();
      has_open_writes_ = false;
    }
    if (step.route == Route::read_run) position_ += step.count;
    if (stays_in_input(step.route)) return step.count;
    BundleSize size;
    Facts last;
    do {
      last = at(position_++);
      ++size.commands;
      if (last.command->may_change_data()) ++size.writes;
    } while (joins(step, first, last, size));
    if (step.route >= Route::segment && step.route <= Route::sequencer) {
      lanes_.insert(PartitionIndex{raw(first.key.db)});
      has_open_writes_ = has_open_writes_ || size.writes > 0;
    }
    return size.commands;
  }

  const FactTable& facts_;
  std::vector<std::string> words_;
  KeyLayout layout_;
  resp::RequestReader reader_;
  size_t position_ = 0;
  size_t runs_from_ = 0;
  std::set<PartitionIndex> lanes_;  // with open requests
  bool has_open_writes_ = false;
  bool has_barrier_ = false;
  bool was_held_ = false;
};

TEST_CASE("planner: each pipeline has its steps, and each route has a pipeline", "[server]") {
  const command::CommandTable table(command_families());
  const FactTable facts(table);
  std::ifstream file(QUORIS_PIPELINES);
  REQUIRE(file);
  std::set<std::string, std::less<>>
      shown;  // the routes whose block has a pipeline that takes them
  std::string route;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("route: ")) route = line.substr(line.find(' ') + 1);
    if (!line.starts_with("case:")) continue;
    INFO(line);
    const std::vector<std::string> fields = parts_of(line.substr(line.find(' ')), '|');
    REQUIRE(fields.size() == 3);
    CHECK(Connection(facts, fields[0], fields[1]).steps() == fields[2]);
    if (fields[2].contains(route)) shown.insert(route);
  }
  for (size_t index = 0; index < kRouteCount; ++index) {
    const std::string_view name = route_name(static_cast<Route>(index));
    INFO(name);
    CHECK(shown.contains(name));
  }
}

}  // namespace
}  // namespace quoris::server::pipelines_test

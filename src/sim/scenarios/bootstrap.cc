// Scenario: the cluster starts with bootstrap-expect, and its last node is often late.
//
// No command on data succeeds, at any level, before that many members hold their replicas.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "base/text.h"
#include "cluster/topology/formation.h"
#include "sim/clients/scripted_client.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

class Bootstrap final : public Scenario {
 public:
  explicit Bootstrap(const Context& context)
      : Scenario(context), writer_(context.world), operator_(context.world) {
    for (const auto& [name, value] : context.options.settings) {
      if (name != topology::kBootstrapExpectSetting) continue;
      expected_ = static_cast<size_t>(parse_int64(value).value_or(0));
    }
  }

  [[nodiscard]] std::string_view name() const override { return "bootstrap"; }

  void start() override {
    if (!world().shares_data()) return;
    if (expected_ > 1 && expected_ == context().options.nodes) {
      late_ = &world().machine(expected_ - 1);
      late_->keep_down();
      operator_.after(operator_.rng().below(kLateMaxUs), [this] { start_late_node(); });
    }
    write();
    lower_expectation();
  }

  [[nodiscard]] bool is_idle() const override { return writer_.is_idle() && operator_.is_idle(); }

 private:
  static constexpr uint64_t kLateMaxUs = 4'000'000;
  static constexpr uint64_t kWritePauseUs = 10'000;
  static constexpr uint64_t kOperatorPauseUs = 500'000;

  void start_late_node() {
    if (late_ != nullptr) std::exchange(late_, nullptr)->let_start();
  }

  void on_turn(Machine& machine) override {
    if (has_had_members_ || machine.control() == nullptr) return;
    const topology::ClusterMap& map = machine.control()->map();
    const size_t replicas = std::min<size_t>(expected_, map.replication_wanted);
    const auto has_replicas = [replicas](const topology::Partition& partition) {
      return partition.replicas.size() >= replicas;
    };
    has_had_members_ = map.is_founded() && map.members.size() >= expected_ &&
                       std::ranges::all_of(map.partitions, has_replicas);
    if (has_had_members_) start_late_node();
  }

  // Until the first success.
  void write() {
    if (is_finished()) return;
    const char* const level = writer_.rng().chance(500) ? "ANY" : "QUORUM";
    writer_.send({{"CONSISTENCY", level, "SET", "bootstrap", "1"}}, [this](const Replies& replies) {
      if (!replies[0].is_ok()) {
        writer_.reconnect();
        return writer_.after(kWritePauseUs, [this] { write(); });
      }
      if (has_had_members_) return;
      complain(fmt::format("{} us: node {} acknowledges a write before {} members hold replicas",
                           replies[0].ended_us, replies[0].node + 1, expected_));
    });
  }

  // The operator has let nodes leave, so that the expected number cannot be reached any more.
  void lower_expectation() {
    const topology::ClusterMap* const map = newest_map(world());
    // It goes on after the workloads have ended, because their final reads need a formed cluster.
    if (map == nullptr ? is_finished() : !topology::is_forming(*map)) return;
    size_t staying = 0;
    for (size_t i = 0; i < world().nodes(); ++i) {
      if (world().machine(i).is_deployed() && !world().machine(i).is_leaving()) ++staying;
    }
    expected_ = std::min(expected_, staying);
    const auto look_again = [this](const Replies& /*replies*/) {
      operator_.reconnect();
      operator_.after(kOperatorPauseUs, [this] { lower_expectation(); });
    };
    if (map == nullptr || topology::expected_members(*map) <= expected_) return look_again({});
    operator_.send({{"CONFIG", "SET", "bootstrap-expect", std::to_string(expected_)}}, look_again);
  }

  ScriptedClient writer_;
  ScriptedClient operator_;
  size_t expected_ = 0;
  Machine* late_ = nullptr;  // the node that starts late
  bool has_had_members_ = false;
};

void configure_bootstrap(SimRng& rng, SimOptions& options) {
  const size_t expected = rng.chance(600) ? options.nodes : 1 + rng.below(options.nodes);
  options.settings.emplace_back(topology::kBootstrapExpectSetting, std::to_string(expected));
}

}  // namespace

extern constexpr ScenarioRow kBootstrapScenario = {
    .name = "bootstrap",
    .help = "bootstrap-expect: no write succeeds before that many members hold their replicas",
    .permille = 200,
    .configure = &configure_bootstrap,
    .make = &make_scenario<Bootstrap>};

}  // namespace quoris::sim

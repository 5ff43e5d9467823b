// Scenarios in which a platform runs the cluster, and no operator helps.
//
// Each round is one action of the platform. The action must finish, every member must become ready,
// green must return, and every acknowledged write must be there. The last round destroys a node.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>

#include "sim/cluster_looks.h"
#include "sim/scenarios/platform/platform.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

struct PlatformAction {
  std::string_view scenario;
  void (Platform::*queue)() = nullptr;
};

constexpr auto kPlatformActions = std::to_array<PlatformAction>({
    {"platform-clone", &Platform::clone},
    {"platform-damage", &Platform::damage_files},
    {"platform-destroy", &Platform::destroy},
    {"platform-disks", &Platform::fill_disks},
    {"platform-outage", &Platform::cause_outage},
    {"platform-replace", &Platform::replace},
    {"platform-restart", &Platform::restart},
    {"platform-surge", &Platform::surge},
});

class PlatformScenario final : public Scenario {
 public:
  explicit PlatformScenario(const Context& context) : Scenario(context) {}

  [[nodiscard]] std::string_view name() const override { return "platform"; }

  void start() override {
    clients_.start();
    green_.start();
    check_recovery();
    steps_.then([this] { begin_round(); });
    poll();
  }

  [[nodiscard]] bool is_idle() const override { return steps_.is_empty() || !complaints().empty(); }

  [[nodiscard]] std::vector<std::string> measurements() const override {
    return {fmt::format("{} acknowledged writes through {}", clients_.acknowledged(),
                        fmt::join(rounds_, ", "))};
  }

 private:
  static constexpr uint64_t kPollUs = 50'000;
  static constexpr size_t kQuotedLinesMax = 60;

  void poll() {
    if (const std::string obstacle = steps_.advance(); !obstacle.empty()) fail(obstacle);
    world().queue().schedule(kPollUs, [this] { poll(); });
  }

  [[nodiscard]] const PlatformAction& draw_action() {
    const SimOptions& options = context().options;
    const auto named =
        std::ranges::find(kPlatformActions, options.scenarios.front(), &PlatformAction::scenario);
    if (named != kPlatformActions.end()) return *named;
    const bool allows_surge = std::ranges::any_of(
        options.settings, [](const auto& setting) { return setting.first == "auto-split"; });
    const PlatformAction& drawn = kPlatformActions[rng_.below(kPlatformActions.size())];
    return allows_surge || drawn.queue != &Platform::surge ? drawn : draw_action();
  }

  void begin_round() {
    log_.clear();
    if (!rounds_.empty() && world().now_us() >= context().options.time_us) {
      platform_.destroy();
      return check_recovery();
    }
    const PlatformAction& action = draw_action();
    rounds_.push_back(action.scenario);
    std::invoke(action.queue, platform_);
    check_recovery();
    steps_.then([this] { begin_round(); });
  }

  void check_recovery() {
    steps_.then([this] { platform_.await_all_ready(); });
    steps_.await([this] { return green_.why_not_safe(); });
    platform_.await_service(FleetClients::Access::read);
    steps_.then([this] {
      const bool has_split =
          world().options().is_growable && newest_map(world())->partitions.size() > 1;
      if (has_split) fail("the cluster has split");
    });
  }

  void on_process(Machine& machine, ProcessEvent event) override {
    using enum ProcessEvent;
    const bool has_exited = event == gave_up || event == start_failed || event == stopped;
    if (has_exited && !platform_.may_exit(machine)) fail(machine.name() + " exits by itself");
  }

  void on_node_log(Machine& machine, LogLevel level, std::string_view line) override {
    if (level < LogLevel::notice) return;
    if (log_.size() == kQuotedLinesMax) log_.pop_front();
    log_.push_back(fmt::format("\n    {} us, {}: {}", world().now_us(), machine.name(), line));
  }

  void fail(std::string_view text) {
    if (!complaints().empty()) return;
    complain(fmt::format("{} us: {}{}", world().now_us(), text, fmt::join(log_, "")));
  }

  SimRng rng_ = world().rng_for("rounds of the platform");
  FleetClients::Report fail_ = [this](const std::string& text) { fail(text); };
  StepQueue steps_{world().queue()};
  Fleet fleet_{world()};
  FleetClients clients_{world(), fleet_, fail_};
  GreenChecker green_{world(), fleet_, clients_, fail_};
  Platform platform_{world(), fleet_, clients_, green_, steps_};
  std::vector<std::string_view> rounds_;
  std::deque<std::string> log_;  // the end of this round's logs
};

void configure_fleet(SimRng& rng, SimOptions& options) {
  if (!options.is_given("nodes")) options.nodes = rng.chance(600) ? 3 : rng.between(4, 5);
  if (!options.is_given("replication-factor")) options.replication_factor = 3;
  // Fewer replicas don't survive the loss of a node, and fewer nodes than replicas are never green.
  options.replication_factor = std::max<uint8_t>(options.replication_factor, 3);
  options.nodes = std::max<size_t>(options.nodes, options.replication_factor);
  if (!options.is_given("racks") && rng.chance(300)) options.racks = "abc";
  if (!options.is_given("partitions")) options.partitions = rng.chance(500) ? 1 : 8;
  // As in production, a single partition is able to split.
  if (options.partitions == 1) {
    options.split = SplitMode::never;
    options.partitions = 2;
  }
}

void configure_platform(SimRng& rng, SimOptions& options) {
  configure_fleet(rng, options);
  if (!options.is_given("time")) options.time_us = 60 * kUsPerSecond;
  options.fault_kinds.clear();
  options.has_fault_points = false;
  options.has_tiny_limits = false;
  options.has_follower = false;
  auto& settings = options.settings;
  settings.emplace_back("bootstrap-expect", std::to_string(options.nodes));
  settings.emplace_back("auto-aof-rewrite-min-size", rng.chance(500) ? "5000" : "200000");
  settings.emplace_back("heal-after", std::to_string(rng.between(5, 20)));
  if (rng.chance(500)) settings.emplace_back("forget-after", std::to_string(rng.between(2, 20)));
  // A spare splits a cluster that has `auto-split`, and each surge adds one.
  const bool has_spares =
      options.nodes > options.replication_factor || options.scenarios.front() == "platform-surge";
  if (has_spares || rng.chance(500)) settings.emplace_back("auto-split", "no");
}

constexpr ScenarioRow platform_row(std::string_view name, std::string_view help,
                                   uint16_t permille = 0) {
  return {.name = name,
          .help = help,
          .permille = permille,
          .is_exclusive = true,
          .configure = &configure_platform,
          .make = &make_scenario<PlatformScenario>,
          .allows_split = false,
          .owns_machines = true};
}

}  // namespace

extern constexpr ScenarioRow kPlatformScenario = platform_row(
    "platform", "a platform that sees only readiness loses nothing, and green means safe", 150);
extern constexpr ScenarioRow kPlatformCloneScenario =
    platform_row("platform-clone", "the platform starts copies of the volumes");
extern constexpr ScenarioRow kPlatformDamageScenario =
    platform_row("platform-damage", "the platform corrupts, shortens or deletes a file");
extern constexpr ScenarioRow kPlatformDestroyScenario =
    platform_row("platform-destroy", "the platform destroys a node whenever all are green");
extern constexpr ScenarioRow kPlatformDisksScenario =
    platform_row("platform-disks", "the platform fills disks, and enlarges them");
extern constexpr ScenarioRow kPlatformOutageScenario =
    platform_row("platform-outage", "the platform leaves a node dead, frozen or isolated");
extern constexpr ScenarioRow kPlatformReplaceScenario =
    platform_row("platform-replace", "the platform deletes each machine, then adds an empty one");
extern constexpr ScenarioRow kPlatformRestartScenario =
    platform_row("platform-restart", "the platform restarts each node, or moves its volume");
extern constexpr ScenarioRow kPlatformSurgeScenario =
    platform_row("platform-surge", "the platform adds an empty machine, then deletes an old one");

}  // namespace quoris::sim

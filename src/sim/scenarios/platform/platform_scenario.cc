// Scenarios in which a platform runs the cluster, and no operator helps.
//
// Each round is one action of the platform. The action must finish, every member must become ready,
// green must return, and every acknowledged write must be there. The last round destroys a node.
// Random faults come in a burst at the beginning of a round.
// With a standby, each round acts on one of the two sites, and none may cause a full sync.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <optional>

#include "sim/cluster_looks.h"
#include "sim/scenarios/platform/ballast.h"
#include "sim/scenarios/platform/fleet_indexes.h"
#include "sim/scenarios/platform/move_checker.h"
#include "sim/scenarios/platform/platform.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/standby/site_checkers.h"
#include "sim/search/seeded_fault_points.h"

namespace quoris::sim {

namespace {

constexpr std::string_view kBlackoutScenario = "platform-blackout";
constexpr std::string_view kFullCacheScenario = "platform-cache";
constexpr std::string_view kFullNodesScenario = "platform-full";
constexpr std::string_view kFailedIndexScenario = "platform-index-failure";
constexpr std::string_view kLaggingIndexScenario = "platform-index-lag";
constexpr std::string_view kTwoSitesScenario = "platform-standby";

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
    {"platform-reconfigure", &Platform::reconfigure},
    {"platform-replace", &Platform::replace},
    {"platform-restart", &Platform::restart},
    {"platform-surge", &Platform::surge},
    {"platform-crash-loop", &Platform::cause_crash_loop},
    {"platform-grow", &Platform::grow},
    {"platform-restore", &Platform::restore},
    {kBlackoutScenario, &Platform::cause_blackout},
    {kFullCacheScenario, &Platform::surge},
    {kFullNodesScenario, &Platform::cause_outage},
});

// The later actions are drawn only for a single site.
constexpr size_t kTwoSiteActions = 9;

bool has_platform_flag(const SimOptions& options, std::string_view name) {
  return std::ranges::any_of(options.settings,
                             [name](const auto& flag) { return flag.first == name; });
}

// One cluster, with its platform and its checks.
struct PlatformSite {
  PlatformSite(const Scenario::Context& context, World& machines, StepQueue& steps,
               const FleetClients::Report& fail, PlatformSite* source)
      : world(machines),
        fleet(world),
        checkers(context, world),
        moves(world, fleet),
        faults(context, world, fleet),
        clients(world, fleet, checkers.losses(), fail,
                source != nullptr ? &source->clients : nullptr),
        green(world, fleet, clients, fail, source != nullptr ? &source->green : nullptr),
        platform(world, fleet, clients, green, faults, steps) {
    checkers.add(moves);
  }

  World& world;
  Fleet fleet;
  SiteCheckers checkers;
  MoveChecker moves;
  FleetFaults faults;
  FleetClients clients;
  GreenChecker green;
  Platform platform;
};

class PlatformScenario final : public Scenario {
 public:
  explicit PlatformScenario(const Context& context) : Scenario(context) {
    sites_.emplace_back(
        context, world(), steps_, [this](const std::string& text) { fail(text); }, nullptr);
    if (context.options.scenarios.front() == kTwoSitesScenario) add_standby();
  }

  // Each site's checkers reinstall the watcher that they found, so the last site goes first.
  ~PlatformScenario() override { sites_.pop_back(); }

  [[nodiscard]] std::string_view name() const override { return "platform"; }

  void start() override {
    if (standby_world_) standby_world_->start();
    sites_.front().clients.start();
    if (is_cache_ && standby_world_) sites_.front().clients.fill_cache();
    for (PlatformSite& site : sites_) site.green.start();
    check_recovery();
    create_index();
    load_ballast();
    steps_.then([this] { begin_round(); });
    poll();
  }

  [[nodiscard]] bool is_idle() const override { return steps_.is_empty() || has_failed_; }

  [[nodiscard]] std::vector<std::string> measurements() const override {
    return {fmt::format("{} acknowledged writes through {}", sites_.front().clients.acknowledged(),
                        fmt::join(rounds_, ", "))};
  }

 private:
  static constexpr uint64_t kPollUs = 50'000;
  static constexpr size_t kQuotedLinesMax = 60;

  // The standby's flags name only the source's first machine, which the platform may delete.
  void add_standby() {
    expect_large_partitions();  // partition 0 holds the journal
    World::Options options = world().options();
    options.seed = rng_.below(UINT64_MAX);
    options.is_growable = rng_.chance(500);
    options.partitions = options.is_growable ? 2 : 4;
    standby_world_ = std::make_unique<World>(options, world());
    standby_world_->add_observer(*this);
    const auto fail_there = [this](const std::string& text) { fail("at the standby, " + text); };
    Fleet& fleet =
        sites_.emplace_back(context(), *standby_world_, steps_, fail_there, &sites_.front()).fleet;
    fleet.declare("replicaof",
                  fmt::format("{} {}", address_of(world().machine(0)), Machine::kClientPort));
    is_cache_ = rng_.chance(400);
    if (!is_cache_) return;
    for (PlatformSite& site : sites_) {
      site.fleet.declare("maxmemory", "2mb");
      site.fleet.declare("maxmemory-policy", "volatile-lru");
    }
  }

  void create_index() {
    using enum FleetIndexes::Trouble;
    const SimOptions& options = context().options;
    const std::string& scenario = options.scenarios.front();
    FleetIndexes::Trouble trouble = scenario == kFailedIndexScenario ? failure : lag;
    if (scenario != kFailedIndexScenario && scenario != kLaggingIndexScenario) {
      SimRng draws = world().rng_for("indexes of the platform");
      if (options.is_given("scenario") || draws.chance(500)) return;
      trouble = std::array{none, none, lag, failure}[draws.below(4)];
    }
    PlatformSite& site = sites_.front();
    site.checkers.add(indexes_.emplace(world(), site.fleet, context().fault_points, steps_));
    indexes_->create(site.platform, site.clients, trouble);
    check_recovery();
  }

  // In that point's tiny blocks, a slow disk needs a minute to stage one partition.
  void expect_large_partitions() {
    if (context().options.disk_latency_us > 10 * kUsPerMs)
      context().fault_points.disable("data: resyncs are staged on disk");
  }

  void load_ballast() {
    const SimOptions& options = context().options;
    if (!has_platform_flag(options, "maxmemory") && !has_platform_flag(options, "memory-limit"))
      return;
    expect_large_partitions();
    ballast_.emplace(world(), sites_.front().clients.keys(), is_cache_);
    steps_.then([this] { ballast_->load(); });
    steps_.await([this] { return ballast_->is_loaded() ? "" : "the memory does not fill"; });
    steps_.sleep(2 * kUsPerSecond);  // until the members have reported their new sizes
    if (is_cache_) steps_.then([this] { sites_.front().clients.fill_cache(); });
  }

  [[nodiscard]] std::string address_of(const Machine& machine) {
    return world().network().address(machine.host());
  }

  void poll() {
    // The run goes on after a checker's complaint, to show whether clients notice the bug.
    for (const PlatformSite& site : sites_) {
      if (!complaints().empty()) break;
      if (const auto texts = site.checkers.complaints(); !texts.empty()) report(texts.front());
    }
    if (const std::string obstacle = steps_.advance(); !obstacle.empty()) fail(obstacle);
    world().queue().schedule(kPollUs, [this] { poll(); });
  }

  [[nodiscard]] const PlatformAction& draw_action() {
    const SimOptions& options = context().options;
    const auto named =
        std::ranges::find(kPlatformActions, options.scenarios.front(), &PlatformAction::scenario);
    if (named != kPlatformActions.end()) return *named;
    const PlatformAction& drawn =
        kPlatformActions[rng_.below(standby_world_ ? kTwoSiteActions : kPlatformActions.size())];
    const auto splits = [](const auto& flag) {
      return flag.first == "auto-split" && flag.second == "yes";
    };
    const bool may_split =
        drawn.queue == &Platform::surge && std::ranges::any_of(options.settings, splits);
    // Some actions have a second row, for a scenario with other settings.
    return may_split ? draw_action()
                     : *std::ranges::find(kPlatformActions, drawn.queue, &PlatformAction::queue);
  }

  void begin_round() {
    log_.clear();
    const bool is_at_standby = standby_world_ && rng_.chance(500);
    PlatformSite& site = sites_[is_at_standby ? 1 : 0];
    Platform& platform = site.platform;
    if (!rounds_.empty() && world().now_us() >= context().options.time_us) {
      platform.destroy();
      return check_recovery();
    }
    const PlatformAction& action = draw_action();
    rounds_.push_back(fmt::format("{}{}", action.scenario, is_at_standby ? " (standby)" : ""));
    const uint64_t burst_end_us = site.faults.begin_burst();
    if (context().options.has_fault_points) {
      for (PlatformSite& each : sites_) each.fleet.note_faults_until(burst_end_us);
    }
    if (standby_world_) site.faults.spare_logs();  // a lost write would cause a full sync
    std::invoke(action.queue, platform);
    check_recovery();
    steps_.then([this] { begin_round(); });
  }

  void check_recovery() {
    for (PlatformSite& site : sites_) {
      steps_.then([&site] { site.platform.await_all_ready(); });
      steps_.await([&site] { return site.green.why_not_safe(); });
      site.platform.await_service(FleetClients::Access::read);
      steps_.then([this, &site] {
        const bool has_split =
            site.world.options().is_growable && newest_map(site.world)->partitions.size() > 1;
        if (has_split && !site.platform.has_grown()) fail("the cluster has split");
      });
    }
  }

  void on_process(Machine& machine, ProcessEvent event) override {
    using enum ProcessEvent;
    const bool has_exited = event == gave_up || event == start_failed || event == stopped;
    const auto allows = [&machine, event](PlatformSite& site) {
      return &site.world.machine(machine.index()) == &machine &&
             site.platform.accept_exit(machine, event);
    };
    if (has_exited && std::ranges::none_of(sites_, allows))
      fail(machine.name() + " exits by itself");
  }

  void on_node_log(Machine& machine, LogLevel level, std::string_view line) override {
    const bool is_routine = line.starts_with("saving a snapshot") || line.starts_with("DB saved");
    if (level < LogLevel::notice || is_routine) return;
    if (log_.size() == kQuotedLinesMax) log_.pop_front();
    log_.push_back(fmt::format("\n    {} us, {}: {}", world().now_us(), address_of(machine), line));
    if (!rounds_.empty() && line.find(" gets a full sync ") != std::string_view::npos)
      fail("a needless full sync");
  }

  void fail(std::string_view text) {
    if (!std::exchange(has_failed_, true)) report(text);
  }

  void report(std::string_view text) {
    complain(fmt::format("{} us: {}{}", world().now_us(), text, fmt::join(log_, "")));
  }

  SimRng rng_ = world().rng_for("rounds of the platform");
  StepQueue steps_{world().queue()};
  std::unique_ptr<World> standby_world_;  // null without a standby
  std::deque<PlatformSite> sites_;        // the source comes first
  std::optional<FleetIndexes> indexes_;
  std::optional<Ballast> ballast_;
  bool is_cache_ = has_platform_flag(context().options, "maxmemory-policy");
  bool has_failed_ = false;
  std::vector<std::string> rounds_;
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

// A scenario that names its action has faults only on request.
void configure_fleet_faults(SimRng& rng, SimOptions& options) {
  const bool is_mixed = options.scenarios.front() == "platform" || !options.is_given("scenario");
  if (!options.is_given("faults") && (!is_mixed || rng.chance(300))) options.fault_kinds.clear();
  std::erase_if(options.fault_kinds, &changes_machines);
  options.fault_gap_us *= 2;
  // Fault points may slow a resync to 100 KB a second, which is too slow for that much data.
  if (!options.fault_kinds.empty() && !has_platform_flag(options, "memory-limit")) return;
  options.has_fault_points = false;
  options.has_tiny_limits = false;
}

void configure_fleet_memory(SimRng& rng, SimOptions& options) {
  const std::string& name = options.scenarios.front();
  // An empty node with hundreds of partitions would already fill these limits.
  const bool is_drawn = name == "platform" && options.partitions <= 32;
  auto& settings = options.settings;
  if (name == kFullCacheScenario || (is_drawn && rng.chance(200))) {
    settings.emplace_back("maxmemory", "2mb");
    settings.emplace_back("maxmemory-policy", "volatile-lru");
  } else if (name == kFullNodesScenario || (is_drawn && rng.chance(300))) {
    const bool has_maxmemory = rng.chance(750);
    settings.emplace_back(has_maxmemory ? "maxmemory" : "memory-limit",
                          has_maxmemory ? "4mb" : "32mb");
    // The derived sizes of these buffers are meant for nodes of 256 MB and more.
    settings.emplace_back("repl-backlog-size", "256kb");
    settings.emplace_back("replication-buffer-limit", "1mb");
  }
}

void configure_platform(SimRng& rng, SimOptions& options) {
  configure_fleet(rng, options);
  if (!options.is_given("time")) options.time_us = 60 * kUsPerSecond;
  options.has_follower = false;
  auto& settings = options.settings;
  settings.emplace_back("bootstrap-expect", std::to_string(options.nodes));
  settings.emplace_back("auto-aof-rewrite-min-size", rng.chance(500) ? "5000" : "200000");
  settings.emplace_back("heal-after", std::to_string(rng.between(5, 20)));
  if (rng.chance(500)) settings.emplace_back("forget-after", std::to_string(rng.between(2, 20)));
  // A spare splits a cluster that has `auto-split`, and each surge adds one.
  const std::string& name = options.scenarios.front();
  const bool has_spares = options.nodes > options.replication_factor || name == "platform-surge" ||
                          name == kFullCacheScenario;
  const bool splits = !has_spares && (!rng.chance(500) || name == "platform-grow");
  settings.emplace_back("auto-split", splits ? "yes" : "no");
  configure_fleet_memory(rng, options);
  configure_fleet_faults(rng, options);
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
extern constexpr ScenarioRow kPlatformBlackoutScenario = platform_row(
    kBlackoutScenario, "all nodes lose power, and one stays dead or returns with a short log");
extern constexpr ScenarioRow kPlatformCacheScenario =
    platform_row(kFullCacheScenario, "a surge update of a full cache");
extern constexpr ScenarioRow kPlatformCloneScenario =
    platform_row("platform-clone", "the platform starts copies of the volumes");
extern constexpr ScenarioRow kPlatformCrashLoopScenario =
    platform_row("platform-crash-loop", "the platform kills a node soon after each start");
extern constexpr ScenarioRow kPlatformDamageScenario =
    platform_row("platform-damage", "the platform corrupts, shortens or deletes a file");
extern constexpr ScenarioRow kPlatformDestroyScenario =
    platform_row("platform-destroy", "the platform destroys a node whenever all are green");
extern constexpr ScenarioRow kPlatformDisksScenario =
    platform_row("platform-disks", "the platform fills disks, and enlarges them");
extern constexpr ScenarioRow kPlatformFullScenario =
    platform_row(kFullNodesScenario, "an outage among nearly full nodes with unequal partitions");
extern constexpr ScenarioRow kPlatformGrowScenario =
    platform_row("platform-grow", "the platform adds a node, which may split the cluster");
extern constexpr ScenarioRow kPlatformIndexFailureScenario =
    platform_row(kFailedIndexScenario, "a search index fails on all nodes, during an update");
extern constexpr ScenarioRow kPlatformIndexLagScenario =
    platform_row(kLaggingIndexScenario, "the build of a search index stalls on all nodes");
extern constexpr ScenarioRow kPlatformOutageScenario =
    platform_row("platform-outage", "the platform leaves a node dead, frozen or isolated");
extern constexpr ScenarioRow kPlatformReconfigureScenario =
    platform_row("platform-reconfigure", "the platform rolls out a new value of a setting");
extern constexpr ScenarioRow kPlatformReplaceScenario =
    platform_row("platform-replace", "the platform deletes each machine, then adds an empty one");
extern constexpr ScenarioRow kPlatformRestartScenario =
    platform_row("platform-restart", "the platform restarts each node, or moves its volume");
extern constexpr ScenarioRow kPlatformRestoreScenario =
    platform_row("platform-restore", "the platform rolls a volume back to a snapshot");
extern constexpr ScenarioRow kPlatformStandbyScenario = platform_row(
    kTwoSitesScenario, "the platform runs a source and its standby, often as full caches", 300);
extern constexpr ScenarioRow kPlatformSurgeScenario =
    platform_row("platform-surge", "the platform adds an empty machine, then deletes an old one");

}  // namespace quoris::sim

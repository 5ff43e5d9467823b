// Scenarios with a second site. Each round changes something under load, waits until one site
// follows the other again, and compares both with what the clients were told.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "base/fault_point.h"
#include "base/units.h"
#include "sim/scenarios/fault_free_scenario.h"
#include "sim/scenarios/standby/site_checkers.h"
#include "sim/scenarios/standby/site_writers.h"
#include "sites/journal/journal_client.h"

namespace quoris::sim {

namespace {

class StandbyScenario : public Scenario {
 public:
  // With `failovers`, there are exactly that many rounds, and the roles never change.
  explicit StandbyScenario(const Context& context, size_t failovers = 0)
      : Scenario(context), failovers_wanted_(failovers) {
    sites_[1].add_observer(*this);
    if (sites_[1].is_cluster()) site_checkers_.emplace(context, sites_[1]);
    for (ScriptedClient& client : operators_) client.allow_long_waits(true);
  }

  [[nodiscard]] std::string_view name() const override { return "standby"; }

  void start() override {
    if (!context().options.fault_kinds.empty()) {
      is_over_ = true;
      return excuse(Excuse::scenario_has_faults);
    }
    sites_[1].start();
    await_sites([this] {
      insist(1, sites_.replicaof(0), [this] { await_roles([this] { begin_round(); }); });
    });
  }

  [[nodiscard]] bool is_idle() const override { return is_over_ && writers_.is_idle(); }

  [[nodiscard]] std::vector<std::string> measurements() const override {
    return {fmt::format(
        "{} switchovers (longest pause without a fault: {} ms), {} forced "
        "promotions, {} failovers, {} full syncs",
        switchovers_, longest_pause_us_ / kUsPerMs, promotions_, failovers_, full_syncs_)};
  }

 private:
  using Then = std::function<void()>;

  static constexpr uint64_t kPollUs = 100'000;
  static constexpr uint64_t kRoundMaxUs = 30 * kUsPerSecond;

  struct Round {
    uint64_t began_us = 0;
    size_t source = 0;
    size_t full_syncs = 0;  // before it
    bool is_forced = false;
    bool is_timed = false;
    uint64_t steps_to_fault = 0;  // 0: no fault is due
    std::string log{};
  };

  // --- waiting

  void after(uint64_t delay_us, Then then) {
    world().queue().schedule(delay_us, [this, then = std::move(then)] {
      if (!is_over_) then();
    });
  }

  void retry(std::string_view what, Then again) {
    if (world().now_us() < round_.began_us + kRoundMaxUs) return after(kPollUs, std::move(again));
    fail(what);
  }

  void await_sites(const Then& then) {
    if (sites_.is_up(0) && sites_.is_up(1)) return then();
    retry("a site does not recover", [this, then] { await_sites(then); });
  }

  void await_roles(const Then& then) {
    if (is_overlapping()) return fail("both sites have taken writes");
    if (sites_.has_stopped_link()) return fail("a link has stopped");
    const std::optional<size_t> source = sites_.source();
    if (!source) return retry("the roles do not settle", [this, then] { await_roles(then); });
    source_ = *source;
    then();
  }

  // Repeats the command until it succeeds.
  void insist(size_t site, const Words& command, const Then& then) {
    operators_[site].reconnect();
    operators_[site].send({command}, [this, site, command, then](const Replies& replies) {
      if (replies[0].is_ok()) return then();
      retry(fmt::format("{} fails with '{}'", command[0], replies[0].value.text),
            [this, site, command, then] { insist(site, command, then); });
    });
  }

  // --- rounds

  void begin_round() {
    const bool is_late = world().now_us() > context().options.quiet_at_us();
    if (is_late && failovers_ < failovers_wanted_) return fail("the failovers take too long");
    // The run's final checks write to the first site.
    if (failovers_wanted_ > 0 ? failovers_ == failovers_wanted_ : is_late && source_ == 0)
      return end();
    round_ = {.began_us = world().now_us(), .source = source_, .full_syncs = full_syncs_};
    writers_.start();
    after(rng_.between(kPollUs, 4 * kPollUs), [this, is_late] {
      if (is_late) return switch_over();
      if (failovers_wanted_ > 0 || rng_.chance(150)) return await_sites([this] { fail_over(); });
      if (rng_.chance(200)) return switch_over();
      return rng_.chance(300) ? force_promotion() : switch_over_with_faults();
    });
  }

  void fail_over() {
    ++failovers_;
    const size_t site = rng_.below(2);
    sites_.crash(rng_.chance(600) ? sites_.owner(site) : sites_.holder(site), outage_us());
    end_round();
  }

  void switch_over() {
    round_.is_timed = !context().options.has_fault_points;
    insist(source_, {"FAILOVER"}, [this] { end_round(); });
  }

  void switch_over_with_faults() {
    Words command{"FAILOVER"};
    if (rng_.chance(200)) command = {"FAILOVER", "TIMEOUT", std::to_string(rng_.between(1, 400))};
    if (rng_.chance(800)) round_.steps_to_fault = rng_.between(1, 7);
    operators_[source_].reconnect();
    operators_[source_].send({command}, [this](const Replies& /*replies*/) {
      if (!rng_.chance(300)) return end_round();
      after(rng_.below(8 * Sites::kRoundTripUs), [this] {
        operators_[source_].reconnect();
        operators_[source_].send({{"FAILOVER", "ABORT"}}, [this](const Replies&) { end_round(); });
      });
    });
  }

  void force_promotion() {
    ++promotions_;
    round_.is_forced = true;
    if (rng_.chance(500)) sites_.separate(outage_us(), true);
    round_.steps_to_fault = rng_.below(7);
    insist(1 - source_, {"REPLICAOF", "NO", "ONE"},
           [this] { after(3 * kPollUs, [this] { await_sites([this] { fail_back(); }); }); });
  }

  void fail_back() {
    insist(source_, sites_.replicaof(1 - source_), [this] { end_round(); });
  }

  void end_round() {
    await_roles([this] {
      round_.steps_to_fault = 0;
      after(2 * kPollUs, [this] {
        writers_.stop();
        compare();
      });
    });
  }

  // --- faults at the steps of a role change

  [[nodiscard]] uint64_t outage_us() { return rng_.between(kPollUs, 3 * kUsPerSecond); }

  // Returns a text that differs after each step.
  [[nodiscard]] static std::string step_of(server::Node& node) {
    const auto& source = node.runtime().upstream().source;
    return fmt::format("{} {} {} {} {}", static_cast<int>(node.runtime().switchover()),
                       source.has_value(), source && source->is_promoting,
                       source && source->handover_id.empty(),
                       node.modules().journal.last_status().header.id);
  }

  // The nodes of a cluster take each step one after the other, so any of them may be the victim.
  void on_turn(Machine& machine) override {
    if (round_.steps_to_fault == 0) return steps_.clear();
    const std::string step = step_of(*machine.node());
    const std::string before = std::exchange(steps_[machine.host()], step);
    if (before.empty() || before == step) return;
    if ((machine.member() != nullptr && !rng_.chance(333)) || --round_.steps_to_fault > 0) return;
    QUORIS_REACHED("sim: a fault at a step of a role change");
    after(rng_.chance(500) ? 0 : rng_.below(Sites::kRoundTripUs), [this, &machine] {
      if (rng_.chance(750)) return sites_.crash(machine, outage_us());
      const bool resets = rng_.chance(500);
      sites_.separate(outage_us(), resets);
    });
  }

  // --- checks

  // The trace shows only the first site, so a complaint quotes both sites' logs.
  void on_node_log(Machine& machine, LogLevel level, std::string_view line) override {
    constexpr size_t kQuotedBytesMax = 8'192;
    if (level < LogLevel::notice || round_.log.size() > kQuotedBytesMax) return;
    round_.log += fmt::format("\n    {} us, {}: {}", world().now_us(),
                              world().network().address(machine.host()), line);
  }

  void on_delivered(HostId /*from*/, HostId /*to*/, std::string_view bytes) override {
    if (bytes.find("+FULLRESYNC ") != std::string_view::npos) ++full_syncs_;
  }

  [[nodiscard]] bool is_overlapping() const {
    return !round_.is_forced && writers_.overlaps(round_.source);
  }

  void read(size_t site, const std::function<void(const SiteWriters::Lists&)>& then) {
    operators_[site].send(writers_.reads(), [this, then](const Replies& replies) {
      SiteWriters::Lists lists;
      for (const Reply& reply : replies) {
        if (!reply.is_ok()) return retry("reads fail: " + reply.value.text, [this] { compare(); });
        lists.emplace_back();
        for (const resp::Value& item : reply.value.items) lists.back().push_back(item.text);
      }
      then(lists);
    });
  }

  void compare() {
    if (!writers_.is_idle()) return retry("a write never ends", [this] { compare(); });
    read(0, [this](const SiteWriters::Lists& first) {
      read(1, [this, first](const SiteWriters::Lists& second) {
        if (first != second) return retry("the sites differ", [this] { compare(); });
        await_roles([this, first] { judge(first); });
      });
    });
  }

  void judge(const SiteWriters::Lists& lists) {
    const std::string wrong =
        writers_.check(lists, round_.is_forced ? sites_.saved_tails(round_.source) : "");
    if (!wrong.empty()) return fail(wrong);
    if (!round_.is_forced && full_syncs_ != round_.full_syncs) return fail("a needless full sync");
    if (!round_.is_forced && source_ != round_.source) ++switchovers_;
    if (round_.is_timed) {
      if (source_ == round_.source) return fail("FAILOVER was aborted without a fault");
      longest_pause_us_ = std::max(longest_pause_us_, writers_.longest_pause_us());
      if (longest_pause_us_ >= kUsPerSecond) return fail("writes pause for a second or more");
    }
    begin_round();
  }

  void fail(std::string_view text) {
    complain(fmt::format("{} us, in the round since {} us: {}{}", world().now_us(), round_.began_us,
                         text, round_.log));
    end();
  }

  void end() {
    if (site_checkers_) {
      for (const std::string& text : site_checkers_->complaints()) complain(text);
    }
    is_over_ = true;
    writers_.stop();
    for (ScriptedClient& client : operators_) client.reconnect();
    for (size_t i = 0; i < sites_[1].nodes(); ++i) sites_[1].machine(i).retire();
  }

  size_t failovers_wanted_;
  SimRng rng_ = world().rng_for("rounds of the standby");
  Sites sites_{context()};
  std::optional<SiteCheckers> site_checkers_;
  SiteWriters writers_{sites_};
  std::array<ScriptedClient, 2> operators_{ScriptedClient(sites_[0]), ScriptedClient(sites_[1])};
  Round round_;
  size_t source_ = 0;
  std::map<HostId, std::string> steps_;
  bool is_over_ = false;
  size_t full_syncs_ = 0;
  size_t switchovers_ = 0;
  size_t promotions_ = 0;
  size_t failovers_ = 0;
  uint64_t longest_pause_us_ = 0;
};

class StandbyFailovers final : public StandbyScenario {
 public:
  static constexpr uint64_t kSecondsEach = 5;

  explicit StandbyFailovers(const Context& context)
      : StandbyScenario(context, context.options.time_us / kUsPerSecond / kSecondsEach) {}
};

template <uint64_t kSeconds>
void configure_two_sites(SimRng& rng, SimOptions& options) {
  const bool has_fault_points = options.has_fault_points && rng.chance(300);
  configure_fault_free(rng, options, 3, kSeconds);
  options.has_fault_points = has_fault_points;
  options.has_tiny_limits = false;
  options.given.insert("follower");  // its full syncs would count as the standby's
  if (!options.is_given("partitions")) options.partitions = rng.chance(500) ? 1 : 4;
  options.settings.emplace_back("repl-backlog-size", "16mb");
}

}  // namespace

extern constexpr ScenarioRow kStandbyScenario = {
    .name = "standby",
    .help = "two sites change roles, with crashes at each step: no write is lost",
    .permille = 30,
    .is_exclusive = true,
    .configure = &configure_two_sites<40>,
    .make = &make_scenario<StandbyScenario>,
    .allows_split = false,
    .allows_key_groups = true};

extern constexpr ScenarioRow kStandbyFailoversScenario = {
    .name = "standby-failovers",
    .help = "100 failovers within a source and its standby need no full sync",
    .permille = 0,
    .is_exclusive = true,
    .configure = &configure_two_sites<100 * StandbyFailovers::kSecondsEach>,
    .make = &make_scenario<StandbyFailovers>,
    .allows_split = false};

}  // namespace quoris::sim

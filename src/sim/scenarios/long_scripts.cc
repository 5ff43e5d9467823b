// Scenario: scripts hold nodes for seconds, while clients increment keys that are each used once.
//
// No reply is -UNCERTAIN until a fault is played or a script causes a failover. At the end each
// acknowledged INCR has run once, no refused one has run, and none has run twice.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <limits>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "cluster/data/request_faults.h"
#include "sim/clients/scripted_client.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

class LongScripts final : public Scenario {
 public:
  explicit LongScripts(const Context& context)
      : Scenario(context), rng_(context.world.rng_for("long scripts")) {
    for (size_t i = 0; i < kWriters; ++i) clients_.emplace_back(context.world);
  }

  [[nodiscard]] std::string_view name() const override { return "long-scripts"; }

  void start() override {
    // These fault points make writes uncertain by themselves.
    for (const std::string_view point : {data::kLateWritePoint, data::kNoResultsPoint}) {
      if (QUORIS_LIMIT(point, false, true)) failed_us_ = 0;
    }
    world().queue().schedule(kFormedUs, [this] {
      for (ScriptedClient& client : clients_) write(client);
      run_script_later();
    });
  }

  void audit() override {
    std::vector<Words> reads;
    reads.reserve(writes_.size());
    for (size_t i = 0; i < writes_.size(); ++i) reads.push_back({"GET", key_of(i)});
    clients_.front().send_until_ok(reads, [this](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) check(i, replies[i]);
    });
  }

  [[nodiscard]] bool is_idle() const override {
    return std::ranges::all_of(clients_, &ScriptedClient::is_idle);
  }

 private:
  static constexpr size_t kWriters = 5;
  static constexpr uint64_t kPipelineMax = 3;
  static constexpr uint64_t kPauseMaxUs = 300'000;
  static constexpr uint64_t kFormedUs = 4 * kUsPerSecond;  // the nodes are a cluster by then
  // Longer than the bus keeps a silent data link.
  static constexpr uint64_t kScriptMaxUs = 12 * kUsPerSecond;
  static constexpr uint64_t kPatienceUs = 25 * kUsPerSecond;
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

  struct Write {
    Outcome outcome = Outcome::unknown;
    uint64_t ended_us = 0;
  };

  [[nodiscard]] static std::string key_of(size_t index) { return fmt::format("busy:{}", index); }

  void on_fault(const FaultEvent& /*fault*/) override {
    failed_us_ = std::min(failed_us_, world().now_us());
  }

  // Scripts on different nodes may overlap.
  void run_script_later() {
    world().queue().schedule(rng_.below(6 * kUsPerSecond), [this] {
      const uint64_t now_us = world().now_us();
      const uint64_t quiet_us = context().options.quiet_at_us();
      if (now_us >= quiet_us) return;
      Machine::LongScript script{.ends_us = std::min(quiet_us, now_us + rng_.below(kScriptMaxUs)),
                                 .threshold_us = now_us + rng_.below(kScriptMaxUs / 2),
                                 .failover_us = kNever};
      if (rng_.chance(200)) script.failover_us = script.threshold_us + kUsPerSecond;
      if (script.failover_us < script.ends_us)
        failed_us_ = std::min(failed_us_, script.failover_us);
      world().machine(world().random_node(rng_)).run_long_script(script);
      run_script_later();
    });
  }

  void write(ScriptedClient& client) {
    if (is_finished()) return;
    const size_t first = writes_.size();
    writes_.resize(first + client.rng().between(1, kPipelineMax));
    std::vector<Words> commands;
    for (size_t i = first; i < writes_.size(); ++i) commands.push_back({"INCR", key_of(i)});
    const auto done = [this, &client, first](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) note(first + i, replies[i]);
      if (client.rng().chance(200)) client.reconnect();
      client.after(client.rng().below(kPauseMaxUs), [this, &client] { write(client); });
    };
    client.send(commands, done, kPatienceUs);
  }

  void note(size_t index, const Reply& reply) {
    writes_[index] = {.outcome = reply.outcome, .ended_us = reply.ended_us};
    if (reply.outcome != Outcome::unknown || reply.ended_us >= failed_us_) return;
    complain(
        fmt::format("INCR {}, sent to node {} at {} us, ends as {} although nothing has failed",
                    key_of(index), reply.node + 1, reply.sent_us, reply.code()));
  }

  void check(size_t index, const Reply& read) {
    const std::string key = key_of(index);
    const Write& write = writes_[index];
    if (!read.is_ok()) {
      complain(fmt::format("{} cannot be read at the end: {}", key, read.value.text));
    } else if (read.is_null()) {
      if (write.outcome != Outcome::ok || context().losses.excuses(key, write.ended_us)) return;
      complain(fmt::format("{} is lost; its INCR was acknowledged at {} us", key, write.ended_us));
    } else if (write.outcome == Outcome::refused) {
      complain(fmt::format("{} exists, but its INCR was refused at {} us", key, write.ended_us));
    } else if (read.value.text != "1") {
      complain(fmt::format("{} is {} after one INCR", key, read.value.text));
    }
  }

  SimRng rng_;
  std::deque<ScriptedClient> clients_;
  std::vector<Write> writes_;
  uint64_t failed_us_ = kNever;  // the first fault or failover
};

// Only runs without faults can show that no reply is uncertain.
void configure_long_scripts(SimRng& rng, SimOptions& options) {
  if (!options.is_given("faults") && rng.chance(600)) options.fault_kinds.clear();
}

}  // namespace

extern constexpr ScenarioRow kLongScriptsScenario = {
    .name = "long-scripts",
    .help = "scripts hold nodes for seconds: requests wait or get -BUSY, and none is uncertain",
    .permille = 80,
    .is_exclusive = true,
    .configure = &configure_long_scripts,
    .make = &make_scenario<LongScripts>};

}  // namespace quoris::sim

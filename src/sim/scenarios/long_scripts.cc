// Scenario: scripts hold nodes for seconds, while clients increment keys that are each used once.
// In most runs, other clients send scripts across partitions, which hold a node each time they run.
//
// A reply is -UNCERTAIN only if its request has met a fault; a script is none. At the end each
// acknowledged INCR has run once, no refused one has run, and none has run twice.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <limits>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "sim/check/transaction_losses.h"
#include "sim/clients/scripted_client.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

class LongScripts final : public Scenario {
 public:
  explicit LongScripts(const Context& context)
      : Scenario(context),
        rng_(context.world.rng_for("long scripts")),
        transaction_losses_(context.world, context.losses, "busy:"),
        has_transactions_(rng_.chance(600)),
        has_threshold_(!has_transactions_ || rng_.chance(500)) {
    for (size_t i = 0; i < kWriters; ++i) clients_.emplace_back(context.world);
  }

  [[nodiscard]] std::string_view name() const override { return "long-scripts"; }

  void start() override {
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
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

  // Transactions lock this key, and plain commands wait for it.
  static constexpr const char* kHotKey = "hot";
  // Simulated time stands still in Lua, so a slow script calls os.clock() to have its node held.
  // Unlike a log line, that call shows in every run, and before the commit. The script increments
  // the key in ARGV[1], which it may or may not have declared.
  static constexpr const char* kTransaction =
      "if ARGV[2] == 'slow' then os.clock() end "
      "redis.call('INCR', ARGV[1]) redis.call('INCR', KEYS[1])";

  struct Write {
    Outcome outcome = Outcome::unknown;
    bool is_transaction = false;
    uint64_t sent_us = 0;
    uint64_t ended_us = 0;
  };

  [[nodiscard]] static std::string key_of(size_t index) { return fmt::format("busy:{}", index); }

  void on_process(Machine& machine, ProcessEvent /*event*/) override {
    if (!machine.is_leaving()) return;
    const uint64_t now_us = world().now_us();
    exits_.push_back({.from_us = now_us, .to_us = now_us + Disturbances::kGraceUs});
  }

  void on_cpu_clock(Machine& machine) override {
    QUORIS_REACHED("sim: a script across partitions holds its node");
    hold(machine, rng_.below(kScriptMaxUs / 2));
  }

  void hold(Machine& machine, uint64_t for_us) {
    const uint64_t now_us = world().now_us();
    const uint64_t quiet_us = context().options.quiet_at_us();
    if (now_us >= quiet_us) return;
    Machine::LongScript script{.ends_us = std::min(quiet_us, now_us + for_us),
                               .threshold_us = kNever,
                               .failover_us = kNever};
    if (has_threshold_) {
      script.threshold_us = now_us + rng_.below(kScriptMaxUs / 2);
      if (rng_.chance(200)) script.failover_us = script.threshold_us + kUsPerSecond;
    }
    machine.run_long_script(script);
  }

  // Scripts on different nodes may overlap.
  void run_script_later() {
    world().queue().schedule(rng_.below(6 * kUsPerSecond), [this] {
      if (world().now_us() >= context().options.quiet_at_us()) return;
      Machine& machine = world().machine(world().random_node(rng_));
      hold(machine, rng_.below(kScriptMaxUs));
      run_script_later();
    });
  }

  void write(ScriptedClient& client) {
    if (is_finished()) return;
    if (has_transactions_ && client.rng().chance(300)) return send_transaction(client);
    const size_t first = writes_.size();
    const size_t count = client.rng().between(1, kPipelineMax);
    writes_.resize(first + count);
    std::vector<Words> commands;
    for (size_t i = first; i < writes_.size(); ++i) commands.push_back({"INCR", key_of(i)});
    if (has_transactions_ && client.rng().chance(300)) commands.push_back({"INCR", kHotKey});
    const auto done = [this, &client, first, count](const Replies& replies) {
      for (size_t i = 0; i < count; ++i) note(first + i, replies[i]);
      if (replies.size() > count) check_certain(kHotKey, replies.back());
      write_later(client);
    };
    client.send(commands, done, patience_us());
  }

  void send_transaction(ScriptedClient& client) {
    const size_t index = writes_.size();
    writes_.push_back({.is_transaction = true});
    const std::string key = key_of(index);
    const char* const speed = client.rng().chance(50) ? "slow" : "fast";
    const Words declared = {"EVAL", kTransaction, "2", kHotKey, key, key, speed};
    const Words undeclared = {"EVAL", kTransaction, "1", kHotKey, key, speed};
    const auto done = [this, &client, index](const Replies& replies) {
      note(index, replies[0]);
      write_later(client);
    };
    client.send({client.rng().chance(500) ? declared : undeclared}, done, patience_us());
  }

  void write_later(ScriptedClient& client) {
    if (client.rng().chance(200)) client.reconnect();
    client.after(client.rng().below(kPauseMaxUs), [this, &client] { write(client); });
  }

  // A request may wait behind any number of scripts.
  [[nodiscard]] uint64_t patience_us() const { return context().options.time_us; }

  // Any node may matter: a write can wait for the lock of a transaction, or for the Raft leader.
  [[nodiscard]] bool has_met_failure(const Reply& reply) {
    const Disturbances::Span open{.from_us = reply.sent_us, .to_us = reply.ended_us};
    const Disturbances& faults = context().disturbances;
    for (size_t node = 0; node < world().nodes(); ++node) {
      // A spare machine counts as disturbed for as long as it is unused.
      if (world().machine(node).is_deployed() && faults.of_node(node, open.from_us, open.to_us))
        return true;
    }
    return faults.of_network(open.from_us, open.to_us) ||
           std::ranges::any_of(exits_, [&](const auto& one) { return one.meets(open); });
  }

  [[nodiscard]] bool has_met_fault_point(const Reply& reply) const {
    return context().fault_point_hits.explains_error(
        {.node = reply.node, .command = {}, .error = reply.code(), .sent_us = reply.sent_us});
  }

  void check_certain(std::string_view key, const Reply& reply) {
    if (reply.outcome != Outcome::unknown) return;
    if (has_met_failure(reply) || has_met_fault_point(reply))
      return excuse(Excuse::long_script_failure);
    complain(fmt::format("INCR {}, sent to node {} at {} us, ends as {} although it met no failure",
                         key, reply.node + 1, reply.sent_us, reply.code()));
  }

  void note(size_t index, const Reply& reply) {
    Write& write = writes_[index];
    write.outcome = reply.outcome;
    write.sent_us = reply.sent_us;
    write.ended_us = reply.ended_us;
    check_certain(key_of(index), reply);
  }

  [[nodiscard]] static bool is_expected(const Write& write, const Reply& read) {
    if (read.is_null()) return write.outcome != Outcome::ok;
    return write.outcome != Outcome::refused && read.value.text == "1";
  }

  void check(size_t index, const Reply& read) {
    const std::string key = key_of(index);
    const Write& write = writes_[index];
    if (!read.is_ok()) {
      complain(fmt::format("{} cannot be read at the end: {}", key, read.value.text));
    } else if (write.is_transaction && !is_expected(write, read) &&
               transaction_losses_.excuses(key, write.sent_us, write.ended_us)) {
      return;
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
  TransactionLosses transaction_losses_;
  bool has_transactions_;
  bool has_threshold_;  // false: busy-reply-threshold is off
  std::deque<ScriptedClient> clients_;
  std::vector<Write> writes_;
  std::vector<Disturbances::Span> exits_;  // of leaving nodes
};

// Faults are frequent enough to meet most of the requests that wait for a script.
void configure_long_scripts(SimRng& rng, SimOptions& options) {
  if (!options.is_given("faults") && rng.chance(600)) options.fault_kinds.clear();
}

}  // namespace

extern constexpr ScenarioRow kLongScriptsScenario = {
    .name = "long-scripts",
    .help = "scripts hold nodes for seconds: requests wait or get -BUSY, and none is uncertain",
    .permille = 55,
    .is_exclusive = true,
    .configure = &configure_long_scripts,
    .make = &make_scenario<LongScripts>};

}  // namespace quoris::sim

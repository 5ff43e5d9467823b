// Scenarios in which an operator changes a healthy cluster, and no client gets an error.
//
// `rolling-restart` restarts nodes behind a load balancer. `new-racks` assigns racks to the nodes
// of a running cluster, while clients send transactions at ALL. `wide-commands` adds nodes while
// clients send commands that need many partitions.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/topology/operator_settings.h"
#include "monitoring/readiness.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"
#include "sim/scenarios/order/listener.h"
#include "sim/scenarios/transactions/pipeline.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

// Each request has a connection of its own, to a node that was ready at the last health check.
// Subscribers stay connected until their own node stops, and miss nothing.
class RollingRestartScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  static constexpr uint64_t kDrainMs = 1'500;

  [[nodiscard]] std::string_view name() const override { return "rolling-restart"; }

  void audit() override {
    for (Listener& listener : listeners_) {
      listener.audit(published_, [this](const Listener::Published& missed) {
        fail(fmt::format("a subscriber has missed a message ({})", describe(missed.reply)));
      });
    }
  }

 private:
  static constexpr uint64_t kHealthCheckUs = 700'000;
  static constexpr uint64_t kRestartUs = 6 * kUsPerSecond;
  static constexpr uint64_t kRequestPauseUs = 80'000;

  void begin() override {
    if (newest_map(world())->replication_in_force < 3) return;
    check_health();
    ScriptedClient& client = add_client();
    send_next(client);
    pause(client, kHealthCheckUs,
          [this, &client] { restart(client.rng().below(world().nodes())); });
    for (size_t i = 0; i < world().nodes(); ++i) listen_at(i);
  }

  void listen_at(size_t node) {
    ScriptedClient& client = add_client();
    client.pin(node);
    Listener& listener = listeners_.emplace_back(client, "restarts", [this](const Reply& begun) {
      if (context().disturbances.of_node(begun.node, world().now_us(), world().now_us())) return;
      fail(fmt::format("a planned stop disconnects a subscriber elsewhere ({})", describe(begun)));
    });
    repeat(client, kRequestPauseUs, [this, node, &listener] {
      if (std::ranges::count(ready_, node) > 0) listener.poll();
    });
  }

  void check_health() {
    ready_.clear();
    for (size_t i = 0; i < world().nodes(); ++i) {
      Machine& machine = world().machine(i);
      if (machine.is_serving() && server::why_not_ready(machine.node()->modules()).empty()) {
        ready_.push_back(i);
      }
    }
    if (!is_finished()) after(kHealthCheckUs, [this] { check_health(); });
  }

  void restart(size_t node) {
    const uint64_t now_us = world().now_us();
    if (now_us + kRestartUs > context().options.quiet_at_us() || !is_healthy(world())) return;
    context().faults.disturbances().add(node, now_us, now_us + kRestartUs);
    world().machine(node).stop_cleanly();
    after(kRestartUs, [this, node] { restart((node + 1) % world().nodes()); });
  }

  void send_next(ScriptedClient& client) {
    if (ready_.empty()) return fail("no node is ready");
    client.reconnect();
    client.pin(ready_[client.rng().below(ready_.size())]);
    const std::string key = fmt::format("restart:{}", client.rng().below(32));
    const std::string text = std::to_string(published_.size());
    const Words script = {
        "EVAL", "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', 'restarts', ARGV[1])",
        "1", key, text};
    client.send({{"INCR", key}, script}, [this, &client, text](const Replies& replies) {
      for (const Reply& reply : replies) expect_ok(reply);
      if (replies[1].is_ok()) published_.push_back({.text = text, .reply = replies[1]});
      pause(client, kRequestPauseUs, [this, &client] { send_next(client); });
    });
  }

  std::vector<size_t> ready_;
  std::deque<Listener> listeners_;
  std::vector<Listener::Published> published_;
};

// SpreadChecker judges the resulting placement.
class NewRacksScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "new-racks"; }

 private:
  static constexpr size_t kRacks = 3;
  static constexpr size_t kClients = 2;
  static constexpr uint64_t kTrafficUs = 3 * kUsPerSecond;
  static constexpr uint64_t kRequestPauseUs = 20'000;

  void begin() override {
    until_us_ = world().now_us() + kTrafficUs;
    for (size_t i = 0; i < kClients; ++i) {
      ScriptedClient& client = add_client();
      client.set_setup({{"CONSISTENCY", "ALL"}});
      send_next(client);
    }
    world().machine(0).post([](control::Control& control) {
      const std::vector<topology::Member> members = control.map().members;
      for (const topology::Member& member : members) {
        control.propose(topology::change_to({.kind = topology::PlacementSetting::Kind::rack,
                                             .node = member.number,
                                             .value = std::to_string(raw(member.number) % kRacks)}),
                        [](const auto& /*result*/) {});
      }
    });
  }

  void send_next(ScriptedClient& client) {
    if (world().now_us() > until_us_) return;
    const auto any_key = [&client] { return fmt::format("racks:{}", client.rng().below(32)); };
    const Words script = {"EVAL", "return redis.call('INCR', KEYS[1])", "2", any_key(), any_key()};
    client.send({script}, [this, &client](const Replies& replies) {
      expect_ok(replies[0]);
      pause(client, kRequestPauseUs, [this, &client] { send_next(client); });
    });
  }

  uint64_t until_us_ = 0;
};

// Every write gives all keys the same value, so each MGET also checks atomicity.
class WideCommandsScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "wide-commands"; }

  static void configure(SimRng& rng, SimOptions& options) {
    configure_fault_free(rng, options, 3, 24);
    if (!options.is_given("partitions")) options.partitions = 512;
    options.link.latency_us = rng.between(5'000, 25'000);
    // This provides the spare machines. The scenario itself decides when they join.
    add_fault(options, FaultKind::join);
    if (!options.is_given("faults")) options.fault_gap_us = 100 * options.time_us;
  }

 private:
  static constexpr size_t kKeys = 100;
  static constexpr uint64_t kRequestPauseUs = 200'000;
  static constexpr uint64_t kWaitMaxUs = 2'500'000;

  void begin() override {
    for (size_t i = 0; i < kKeys; ++i) keys_.push_back(fmt::format("wide:{}", i));
    ScriptedClient& writer = add_client();
    ScriptedClient& reader = add_client();
    writer.pin(writer.rng().below(context().options.nodes));
    reader.pin(reader.rng().below(context().options.nodes));
    // An empty cluster would move all partitions at once.
    writer.send({{"SET", "wide:lasting", "1"}}, [this, &writer](const Replies&) { write(writer); });
    read(reader);
    for (const uint64_t seconds : {2U, 4U}) {
      after(seconds * kUsPerSecond, [this] {
        if (world().now_us() >= context().options.quiet_at_us()) return;
        context().faults.begin({.kind = FaultKind::join});
      });
    }
  }

  void write(ScriptedClient& client) {
    Words mset = {"MSET"};
    std::vector<Words> increments;
    for (const std::string& key : keys_) {
      mset.insert(mset.end(), {key, "0"});
      increments.push_back({"INCR", key});
    }
    Pipeline pipeline;
    if (client.rng().chance(500)) {
      pipeline.add_atomic(client.rng(), increments, keys_, {});
    } else {
      pipeline.add(client.rng().chance(500) ? mset : join_words({"DEL"}, keys_));
    }
    client.send(pipeline.commands(), [this, &client](const Replies& replies) {
      check_served("a write", replies.back());
      pause(client, kRequestPauseUs, [this, &client] { write(client); });
    });
  }

  void read(ScriptedClient& client) {
    client.send({join_words({"MGET"}, keys_)}, [this, &client](const Replies& replies) {
      check_served("MGET", replies[0]);
      const auto& values = replies[0].value.items;
      if (std::ranges::any_of(values,
                              [&](const auto& one) { return one.text != values[0].text; })) {
        report("MGET shows a part of a write: " + reply_text(replies[0].value));
      }
      pause(client, kRequestPauseUs, [this, &client] { read(client); });
    });
  }

  void check_served(std::string_view what, const Reply& reply) {
    const uint64_t waited_us = reply.ended_us - reply.sent_us;
    if (reply.is_ok() && waited_us <= kWaitMaxUs) return;
    report(fmt::format("{} gets '{}' after {} us ({})", what,
                       reply.is_ok() ? "its reply" : reply.value.text, waited_us, describe(reply)));
  }

  // Unlike fail(), this does not take the joins for faults.
  void report(const std::string& text) {
    if (context().options.fault_kinds != std::vector{FaultKind::join}) return fail(text);
    complain(fmt::format("{} us: {}", world().now_us(), text));
  }

  Words keys_;
};

}  // namespace

extern constexpr ScenarioRow kWideCommandsScenario = {
    .name = "wide-commands",
    .help = "nodes join: commands with 100 keys stay atomic, and get no error and no long wait",
    .permille = 2,
    .is_exclusive = true,
    .configure = &WideCommandsScenario::configure,
    .make = &make_scenario<WideCommandsScenario>,
    .allows_split = false,
    .needs_larger_cluster = true};

extern constexpr ScenarioRow kRollingRestartScenario = {
    .name = "rolling-restart",
    .help = "nodes drain and restart behind a load balancer: no client gets an error",
    .permille = 10,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, rng.between(3, 5), 24);
          options.settings.emplace_back("shutdown-drain-time",
                                        std::to_string(RollingRestartScenario::kDrainMs));
        },
    .make = &make_scenario<RollingRestartScenario>};

extern constexpr ScenarioRow kNewRacksScenario = {
    .name = "new-racks",
    .help = "a running cluster gets racks: replicas are spread, and transactions at ALL succeed",
    .permille = 10,
    .is_exclusive = true,
    .configure = [](SimRng& rng,
                    SimOptions& options) { configure_fault_free(rng, options, 6, 12); },
    .make = &make_scenario<NewRacksScenario>,
    .needs_larger_cluster = true};

}  // namespace quoris::sim

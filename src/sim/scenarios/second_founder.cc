// Scenario: a node that loses its disk restarts without seeds, as the founder first started.
//
// It answers no command on data. When it has exited, the operator gives it an empty disk and seeds.
// The docs allow it to serve if no member can reach it and bootstrap-expect is 1; in that
// case the operator steps in just before its wait ends.
#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "cluster/control/options.h"
#include "cluster/topology/formation.h"
#include "sim/clients/scripted_client.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class SecondFounder final : public Scenario {
 public:
  explicit SecondFounder(const Context& context) : Scenario(context), client_(context.world) {}

  [[nodiscard]] std::string_view name() const override { return "second-founder"; }

  void start() override {}

  [[nodiscard]] bool is_idle() const override { return client_.is_idle(); }

 private:
  static constexpr uint64_t kAskPauseUs = 30'000;
  static constexpr uint64_t kStepInBeforeUs = 100'000;
  static constexpr uint64_t kStepInAfterUs = 1'000'000;
  // It takes this long at most until the node has seeds again.
  static constexpr uint64_t kEpisodeUs = 4'000'000;

  [[nodiscard]] bool has_time() {
    return world().now_us() + kEpisodeUs < context().options.quiet_at_us();
  }

  // A newcomer could have the node as its seed, and would join the second cluster.
  [[nodiscard]] bool are_all_members() {
    for (size_t i = 0; i < world().nodes(); ++i) {
      Machine& machine = world().machine(i);
      const bool is_member = machine.member() != nullptr && machine.member()->is_member();
      if (machine.is_deployed() && !is_member) return false;
    }
    return true;
  }

  void on_fault(const FaultEvent& fault) override {
    if (fault.kind != FaultKind::wipe || !fault.begins || !world().shares_data()) return;
    if (!has_time() || !are_all_members() || !client_.rng().chance(700)) return;
    Machine& machine = world().machine(fault.node);
    expected_ = machine.member()->map().get(topology::kBootstrapExpectSetting).value_or(0);
    // The fault ends the process and empties the disk first.
    world().queue().schedule(0, [this, &machine] {
      machine.start_without_seeds();
      client_.pin(machine.index());
      client_.reconnect();
      ask(machine, machine.keyspace());
    });
  }

  void ask(Machine& machine, size_t disk) {
    if (machine.keyspace() != disk) return;
    const Words command = client_.rng().chance(500) ? Words{"GET", "second-founder"}
                                                    : Words{"SET", "second-founder", "1"};
    client_.send({command}, [this, &machine, disk, verb = command[0]](const Replies& replies) {
      if (replies[0].is_ok() && machine.keyspace() == disk) {
        complain(fmt::format("{} us: {} has founded a second cluster, and answers {}",
                             replies[0].ended_us, machine.name(), verb));
        return replace(machine);
      }
      client_.after(kAskPauseUs, [this, &machine, disk] { ask(machine, disk); });
    });
  }

  void on_process(Machine& machine, ProcessEvent event) override {
    if (!machine.is_second_founder()) return;
    const auto later = [this, &machine](uint64_t delay_us, std::function<bool()> is_wanted) {
      world().queue().schedule(
          delay_us, [&machine, life = machine.lives(), is_wanted = std::move(is_wanted)] {
            if (machine.lives() == life && is_wanted()) replace(machine);
          });
    };
    if (event == ProcessEvent::started && expected_ == 0) {
      later(control::Options().bootstrap_wait_us + kStepInAfterUs, [] { return true; });
    }
    if (event == ProcessEvent::started && expected_ == 1) {
      later(control::Options().bootstrap_wait_us - kStepInBeforeUs, [this, &machine,
                                                                     from_us = world().now_us()] {
        return excuse_if(!was_reachable(machine, from_us), Excuse::second_founder_unreachable);
      });
    }
    // Sometimes the supervisor is faster than the operator, and starts it on the same directory.
    if (event == ProcessEvent::gave_up && !(has_time() && client_.rng().chance(300))) {
      later(1, [] { return true; });
    }
  }

  [[nodiscard]] bool was_reachable(Machine& founder, uint64_t from_us) {
    const Disturbances& disturbances = context().disturbances;
    if (disturbances.of_network(from_us, world().now_us())) return false;
    for (size_t i = 0; i < world().nodes(); ++i) {
      const member::Member* const caller = world().machine(i).member();
      if (caller == nullptr || disturbances.of_node(i, from_us, world().now_us())) continue;
      if (caller->map().find_name(founder.node_name()) != nullptr) return true;
    }
    return false;
  }

  // Without power it starts as a second founder once more.
  static void replace(Machine& machine) {
    if (!machine.is_second_founder() || machine.state() == Machine::State::off) return;
    machine.kill();
    machine.wipe();
    machine.start_soon();
  }

  ScriptedClient client_;
  uint64_t expected_ = 0;  // bootstrap-expect
};

void configure_second_founder(SimRng& /*rng*/, SimOptions& options) {
  found_as_shipped(options);
  add_fault(options, FaultKind::wipe);
}

}  // namespace

extern constexpr ScenarioRow kSecondFounderScenario = {
    .name = "second-founder",
    .help = "a node restarts on an empty disk without seeds: it answers nothing, and exits",
    .permille = 150,
    .configure = &configure_second_founder,
    .make = &make_scenario<SecondFounder>};

}  // namespace quoris::sim

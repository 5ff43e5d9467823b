#include "sim/scenarios/platform/fleet.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/assert.h"
#include "config/declared/declaration.h"
#include "config/map_settings.h"
#include "monitoring/readiness.h"

namespace quoris::sim {

Fleet::Fleet(World& world) : world_(world), flags_(world.nodes()) {
  const std::string& racks = world.options().racks;
  for (size_t i = 0; i < world.nodes(); ++i) {
    Machine& machine = world.machine(i);
    machine.set_start_hook(
        [this, &machine](const server::Settings& settings, member::StartConfig& config) {
          apply_flags(machine, settings, config);
        });
    if (i >= world.options().nodes) {
      unused_.push_back(&machine);
      continue;
    }
    members_.push_back(&machine);
    give_new_name(machine);
    if (!racks.empty()) flags_[i].rack = racks.substr(i % racks.size(), 1);
  }
}

void Fleet::apply_flags(const Machine& machine, const server::Settings& settings,
                        member::StartConfig& config) {
  const World::Options& options = world_.options();
  config.cluster_name = "fleet";
  config.secret = "the same on every machine";
  config.name = flags(machine).name;
  config.rack = flags(machine).rack;
  if (!flags(machine).announces_host) config.announce_host.clear();
  (options.is_growable ? config.capacity : config.partitions) = options.partitions;
  config.replication_factor = options.replication_factor;
  config.settings = server::settings_to_found_with(settings);
  std::ranges::move(server::adoption_at_bootstrap(settings, false),
                    std::back_inserter(config.settings));
  config.declaration = server::declaration_to_announce(settings);
  config.shares_data = true;
  config.bootstraps_with_seeds = true;
  config.seeds.clear();
  for (const Machine* seed : members_) {
    config.seeds.push_back(
        {.host = world_.network().address(seed->host()), .port = Machine::kClusterPort});
  }
}

std::vector<Machine*> Fleet::running() const {
  std::vector<Machine*> found = members_;
  std::erase_if(found, [](const Machine* one) { return one->state() != Machine::State::running; });
  return found;
}

void Fleet::declare(const std::string& name, const std::string& value) {
  for (size_t i = 0; i < world_.nodes(); ++i) world_.machine(i).set_flag(name, value);
}

Machine& Fleet::allocate(const Machine& model) {
  QUORIS_ASSERT(!unused_.empty());
  Machine& machine = *unused_.front();
  unused_.pop_front();
  flags(machine) = flags(model);
  return machine;
}

void Fleet::give_new_name(const Machine& machine) {
  flags(machine).name = fmt::format("m{}", ++names_);
}

void Fleet::launch(Machine& machine) {
  note_harmless(machine, "launches it as " + flags(machine).name);
  members_.push_back(&machine);
  machine.deploy();
}

void Fleet::release(Machine& machine) {
  note(machine, "deletes it with its disk");
  std::erase(members_, &machine);
  machine.retire();
  unused_.push_back(&machine);
}

void Fleet::note(Machine& machine, std::string_view event) {
  note_faults_until(world_.now_us());
  note_harmless(machine, event);
}

void Fleet::note_faults_until(uint64_t time_us) {
  last_fault_us_ = std::max(last_fault_us_, time_us);
  last_event_us_ = std::max(last_event_us_, time_us);
}

uint64_t Fleet::last_fault_us() const {
  return are_disks_limited_ ? world_.now_us() : last_fault_us_;
}

void Fleet::note_harmless(Machine& machine, std::string_view event) {
  last_event_us_ = std::max(last_event_us_, world_.now_us());
  const std::string line = fmt::format("the platform {}", event);
  for (Observer* observer : world_.observers()) {
    observer->on_node_log(machine, LogLevel::notice, line);
  }
}

std::string probe_readiness(Machine& machine) {
  if (machine.state() != Machine::State::running || machine.member() == nullptr) {
    return "it does not answer";
  }
  return machine.observe([&machine](control::Control& /*control*/) {
    return server::why_not_ready(machine.node()->modules());
  });
}

}  // namespace quoris::sim

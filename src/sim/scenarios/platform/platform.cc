#include "sim/scenarios/platform/platform.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/fault_point.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/platform/volumes.h"

namespace quoris::sim {

namespace {

// A fault of this length shows whether the verdicts overlook it.
constexpr uint64_t kHeldFaultUs = GreenChecker::kSteadyUs + 3 * kUsPerSecond;

bool is_trusted_after_power_cut(Machine& machine) {
  return machine.node()->runtime().values().appendfsync == server::AppendFsync::always;
}

}  // namespace

Platform::Platform(World& world, Fleet& fleet, FleetClients& clients, const GreenChecker& green,
                   FleetFaults& faults, StepQueue& steps)
    : world_(world),
      fleet_(fleet),
      clients_(clients),
      green_(green),
      faults_(faults),
      steps_(steps),
      rng_(world.rng_for("platform")) {}

// --- updates -------------------------------------------------------------------------------------

void Platform::restart() {
  for (Machine* machine : shuffled_members()) {
    stop(*machine);
    if (rng_.chance(750)) {
      start_again(*machine);
      continue;
    }
    steps_.then([this, machine] {
      Machine& target = fleet_.allocate(*machine);
      fleet_.note(target, "attaches the volume of " + machine->name());
      copy_volume(*machine, target, rng_);
      if (rejoining_.contains(machine->index())) rejoining_.insert(target.index());
      release(*machine);
      steps_.then([this, &target] { fleet_.launch(target); });
      await_ready(target);
    });
  }
}

void Platform::reconfigure() {
  const std::vector<Machine*> machines = shuffled_members();
  const int64_t before = machines.front()->node()->runtime().values().heal_after_s;
  fleet_.declare("heal-after", std::to_string(before + 1));
  for (Machine* machine : machines) {
    // A random fault may get the last member vacated, and then its value no longer counts.
    if (machine == machines.back() && !faults_.is_active()) {
      steps_.sleep(kHeldFaultUs);
      await_heal_after(before);
    }
    stop(*machine);
    start_again(*machine);
  }
  await_heal_after(before + 1);
}

void Platform::replace() {
  const bool keeps_names = rng_.chance(250);
  for (Machine* machine : shuffled_members()) {
    stop(*machine);
    release(*machine);
    launch_successor(*machine, keeps_names);
  }
}

void Platform::surge() {
  for (Machine* machine : shuffled_members()) {
    launch_successor(*machine, false);
    stop(*machine);
    release(*machine);
  }
}

void Platform::grow() {
  if (std::exchange(has_grown_, true)) return restart();  // there are no machines for more
  launch_successor(*fleet_.members().front(), false);
}

// --- accidents -----------------------------------------------------------------------------------

void Platform::restore() {
  Machine* const machine = draw_member_to_rejoin();
  if (machine == nullptr) return destroy();  // the successor can rejoin
  faults_.spare_logs();
  // A block-level snapshot looks like a power cut, unless the other members contradict it in time.
  const bool is_file_copy = rng_.chance(500);
  const bool is_trusted = is_trusted_after_power_cut(*machine) && !is_file_copy;
  if (is_trusted) faults_.end_burst();
  fleet_.note_harmless(*machine, "takes a snapshot of its volume");
  steps_.sleep(rng_.between(kUsPerSecond, kHeldFaultUs));
  if (rng_.chance(400)) {
    stop(*machine);
    start_again(*machine);
  }
  stop(*machine);
  steps_.then([this, machine, is_file_copy, snapshot = snapshot_volume(*machine),
               node = machine->control()->number()] {
    fleet_.note(*machine, "restores the snapshot");
    roll_back_volume(*machine, is_file_copy ? as_file_copy(snapshot) : snapshot, rng_);
    machine->expect_rejoin();
    note_restored(*machine, node);
  });
  Machine* const absent = shuffled_members().front();
  if (absent == machine || is_trusted) return start_again(*machine);
  rejoining_.insert(absent->index());  // it may be forgotten meanwhile
  kill(*absent);
  start(*machine);
  steps_.sleep(rng_.below(kHeldFaultUs));
  start_again(*absent);
}

void Platform::cause_blackout() {
  const std::vector<Machine*> machines = shuffled_members();
  if (!is_trusted_after_power_cut(*machines.front())) return restart();
  faults_.end_burst();
  if (rng_.chance(500) && rejoining_.insert(machines.front()->index()).second) {
    return lose_fsynced_writes(machines);
  }
  steps_.sleep(rng_.below(2 * kUsPerSecond));
  cut_all_power();
  Machine& dead = *machines.front();
  for (Machine* machine : machines) {
    if (machine == &dead) continue;
    start(*machine);
    steps_.sleep(rng_.below(2 * kUsPerSecond));
  }
  await_service(FleetClients::Access::write);
  await_service(FleetClients::Access::read);
  release(dead);
  launch_successor(dead, rng_.chance(500));
}

// The first machine returns without its last writes, and the second has missed them.
void Platform::lose_fsynced_writes(const std::vector<Machine*>& machines) {
  Machine& victim = *machines[0];
  Machine& behind = *machines[1];
  rejoining_.insert(behind.index());  // it may be forgotten meanwhile
  fleet_.note_harmless(victim, "takes a snapshot of its volume");
  stop(behind);
  steps_.sleep(rng_.between(kUsPerSecond, 3 * kUsPerSecond));
  cut_all_power();
  steps_.then(
      [this, &victim, snapshot = snapshot_volume(victim), node = victim.control()->number()] {
        if (rng_.chance(500)) {
          fleet_.note(victim, "loses its fsynced writes since the snapshot");
          roll_back_data(victim, snapshot, rng_);
          return note_shortened(node);
        }
        fleet_.note(victim, "restores the snapshot");
        roll_back_volume(victim, snapshot, rng_);
        victim.expect_rejoin();
        note_restored(victim, node);
      });
  start(victim);
  start(behind);
  // The rest of the deadline is for the start of the others.
  steps_.sleep(rng_.below(member::kUnconfirmedWaitUs * 6 / 10));
  for (Machine* machine : std::span(machines).subspan(2)) start(*machine);
}

// The machines boot again, but start no process.
void Platform::cut_all_power() {
  steps_.then([this] {
    for (Machine* machine : fleet_.members()) {
      fleet_.note(*machine, "cuts its power");
      machine->keep_down();
      machine->cut_power();
    }
  });
  steps_.sleep(1);
  steps_.then([this] {
    for (Machine* machine : fleet_.members()) {
      if (machine->state() == Machine::State::off) machine->power_on();
    }
  });
}

void Platform::cause_crash_loop() {
  const std::vector<NodeNumber>& holders = newest_map(world_)->partitions.front().replicas;
  Machine* const machine = machine_of(world_, holders[rng_.below(holders.size())]);
  rejoining_.insert(machine->index());  // it may be forgotten meanwhile
  const World::Options& options = world_.options();
  const server::SettingValues& values = machine->node()->runtime().values();
  const bool must_heal = fleet_.members().size() > options.replication_factor &&
                         options.racks.empty() && values.maxmemory == 0 && values.memory_limit == 0;
  crash_again(*machine, machine->control()->number(), must_heal ? 25 : 3, must_heal);
}

// The member is never down for the shortest `heal-after` at a stretch.
void Platform::crash_again(Machine& machine, NodeNumber node, size_t crashes_left, bool must_heal) {
  kill(machine);
  steps_.sleep(rng_.between(4'000, 5'000) * kUsPerMs);
  start(machine);
  steps_.sleep(rng_.between(200, 2'000) * kUsPerMs);
  steps_.await([this, &machine, node, crashes_left, must_heal] {
    const topology::ClusterMap* const map = newest_map(world_);
    if (map != nullptr && !topology::holds_replicas(*map, node)) return std::string();
    if (crashes_left == 0) return must_heal ? machine.name() + " is never replaced" : std::string();
    crash_again(machine, node, crashes_left - 1, must_heal);
    return std::string();
  });
}

void Platform::clone() {
  faults_.spare_members();
  std::vector<Machine*> originals = shuffled_members();
  if (rng_.chance(300)) originals.resize(1);
  const bool announces_host = rng_.chance(500);
  std::vector<Machine*> copies;
  for (Machine* original : originals) {
    Machine& copy = *copies.emplace_back(&fleet_.allocate(*original));
    fleet_.flags(copy).announces_host = announces_host;
    fleet_.note(copy, "restores a snapshot of " + original->name());
    copy_volume(*original, copy, rng_);
  }
  steps_.sleep(kUsPerSecond);
  Machine* const stopped = rng_.chance(400) ? originals.front() : nullptr;
  if (stopped != nullptr) {
    stop(*stopped);
    steps_.then([this, copy = copies.front(), node = stopped->control()->number()] {
      note_restored(*copy, node);
    });
  }
  for (Machine* copy : copies) {
    if (stopped == nullptr || copy != copies.front()) copy->hide();
    steps_.then([this, copy] {
      fleet_.note(*copy, "starts the copy");
      copy->deploy();
    });
    if (rng_.chance(300)) steps_.sleep(rng_.below(2 * kUsPerSecond));
  }
  steps_.sleep(kHeldFaultUs);
  await_service(FleetClients::Access::write);
  for (Machine* copy : copies) release(*copy);
  if (stopped == nullptr) return;
  // Its copy may have been admitted in its place, which outdates its volume.
  release(*stopped);
  launch_successor(*stopped, true);
}

void Platform::fill_disks() {
  constexpr uint64_t kFreeBytes = uint64_t{24} << 20;
  std::vector<Machine*> machines = shuffled_members();
  if (rng_.chance(500)) machines.resize(rng_.between(1, 2));
  fleet_.set_disks_limited(true);
  // A node keeps a reserve only on a finite disk, so it first gets the time to make one.
  for (const uint64_t free_bytes : {kFreeBytes, rng_.below(2) * 4'096}) {
    steps_.then([this, machines, free_bytes] {
      for (Machine* machine : machines) {
        fleet_.note(*machine, fmt::format("leaves {} bytes free on its disk", free_bytes));
        machine->disk().set_capacity(machine->disk().bytes_used() + free_bytes);
      }
    });
    steps_.sleep(3 * kUsPerSecond);
  }
  steps_.then([this, is_single = machines.size() == 1] {
    // Replicas that have lost the end of their logs need disk space to agree again.
    if (!is_single) faults_.spare_logs();
    if (is_single || !fleet_.has_risked_logs()) await_service(FleetClients::Access::read);
    if (is_single) await_service(FleetClients::Access::write);
  });
  hold_fault(GreenChecker::kSteadyUs, [this, machines] {
    fleet_.set_disks_limited(false);
    for (Machine* machine : machines) {
      fleet_.note(*machine, "enlarges its disk");
      machine->disk().set_capacity(SimDisk::kUnlimited);
    }
  });
}

void Platform::damage_files() {
  Machine* const machine = draw_member_to_rejoin();
  if (machine == nullptr) return destroy();  // the successor can rejoin
  faults_.spare_logs();
  machine->expect_rejoin();
  if (rng_.chance(250)) {
    fleet_.note(*machine, delete_from_volume(*machine, rng_));
    steps_.sleep(rng_.below(kHeldFaultUs));
    stop(*machine);
  } else if (rng_.chance(333)) {
    rot_files(*machine);
  } else {
    stop(*machine);
    steps_.then([this, machine, is_trusted = is_trusted_after_power_cut(*machine),
                 boot = machine->disk().boot_id(), node = machine->control()->number()] {
      const std::string damage = damage_volume(*machine, rng_);
      fleet_.note(*machine, damage);
      // Damage to the log's end then looks like a write that the power cut has torn.
      const bool is_in_log = damage.find("/log-") != std::string::npos;
      if (is_trusted && is_in_log && machine->disk().boot_id() != boot) note_shortened(node);
    });
  }
  start_again(*machine);
}

// The node may have rewritten the file by the time that it stops.
void Platform::rot_files(Machine& machine) {
  const std::string damage = rot_volume(machine, rng_);
  fleet_.note(machine, damage);
  if (rng_.chance(750)) machine.node()->storage().durability().files().reread_now();
  steps_.sleep(rng_.below(kHeldFaultUs));
  // Only a power cut empties the page cache, so that no rot outlasts this action.
  steps_.then([this, &machine, is_in_log = damage.find("/log-") != std::string::npos,
               node = machine.control()->number()] {
    // Rot at the log's end looks like a write that the power cut has torn.
    if (is_in_log) note_shortened(node);
    fleet_.note(machine, "cuts its power");
    machine.keep_down();
    machine.cut_power();
  });
  steps_.sleep(1);
  steps_.then([&machine] {
    if (machine.state() == Machine::State::off) machine.power_on();
  });
}

void Platform::cause_outage() {
  Machine* const machine = draw_member_to_rejoin();
  if (machine == nullptr) return destroy();  // the successor can rejoin
  const bool isolates = rng_.chance(333);
  if (isolates) {
    fleet_.note(*machine, "isolates it");
    set_isolated(*machine, true);
  } else if (rng_.chance(500)) {
    fleet_.note(*machine, "freezes it");
    machine->pause();
  } else {
    stop(*machine);
  }
  hold_fault(rng_.between(kHeldFaultUs, 4 * kHeldFaultUs), [this, machine, isolates] {
    fleet_.note(*machine, "ends its outage");
    if (isolates) set_isolated(*machine, false);
    machine->resume();
    machine->let_start();
  });
}

void Platform::destroy() {
  destroy_and([] {});
}

// The replacement comes last, so that the survivors have to serve without it.
void Platform::destroy_and(const std::function<void()>& end_fault) {
  const std::vector<Machine*> running = fleet_.running();
  Machine& victim = *running[rng_.below(running.size())];
  fleet_.note(victim, "destroys it, because every verdict is green");
  victim.keep_down();
  victim.cut_power();
  steps_.sleep(kUsPerSecond);
  await_service(FleetClients::Access::write);
  await_service(FleetClients::Access::read);
  steps_.then(end_fault);
  release(victim);
  launch_successor(victim, rng_.chance(500));
}

void Platform::hold_fault(uint64_t duration_us, const std::function<void()>& end_fault) {
  steps_.sleep(duration_us);
  steps_.then([this, end_fault] {
    if (!green_.why_not_safe().empty()) return end_fault();
    QUORIS_REACHED("platform: a node is destroyed beside an older fault");
    destroy_and(end_fault);
  });
}

void Platform::set_isolated(const Machine& machine, bool is_isolated) {
  const auto change = is_isolated ? &SimNetwork::cut : &SimNetwork::mend;
  for (size_t i = 0; i < world_.nodes(); ++i) {
    if (i == machine.index()) continue;
    std::invoke(change, world_.network(), machine.host(), world_.machine(i).host());
    std::invoke(change, world_.network(), world_.machine(i).host(), machine.host());
  }
}

// --- steps ---------------------------------------------------------------------------------------

void Platform::stop(Machine& machine) {
  steps_.then([this, &machine] {
    machine.keep_down();
    if (rng_.chance(500)) {
      fleet_.note(machine, "stops it");
      machine.resume();
      machine.stop_cleanly();
    } else if (rng_.chance(500)) {
      kill(machine);
    } else {
      fleet_.note(machine, "cuts its power");
      machine.cut_power();
      steps_.sleep(1);
      steps_.then([&machine] {
        if (machine.state() == Machine::State::off) machine.power_on();
      });
    }
  });
  steps_.await([&machine] {
    return machine.state() == Machine::State::idle ? "" : machine.name() + " does not stop";
  });
  if (rng_.chance(400)) steps_.sleep(rng_.below(3 * kUsPerSecond));
}

void Platform::kill(Machine& machine) {
  steps_.then([this, &machine] {
    fleet_.note(machine, "kills it");
    machine.keep_down();
    machine.kill();
  });
}

void Platform::start(Machine& machine) {
  steps_.then([this, &machine] {
    fleet_.note_harmless(machine, "starts it");
    machine.let_start();
  });
}

void Platform::start_again(Machine& machine) {
  start(machine);
  await_ready(machine);
}

void Platform::note_restored(Machine& machine, NodeNumber node) {
  for (Observer* observer : world_.observers()) observer->on_restored(machine, node);
}

void Platform::note_shortened(NodeNumber node) {
  for (Observer* observer : world_.observers()) observer->on_log_shortened(node);
}

void Platform::release(Machine& machine) {
  faults_.spare_logs();
  steps_.then([this, &machine] {
    rejoining_.erase(machine.index());
    fleet_.release(machine);
  });
}

void Platform::launch_successor(Machine& old, bool keeps_name) {
  steps_.then([this, &old, keeps_name] {
    Machine& successor = fleet_.allocate(old);
    if (!keeps_name) fleet_.give_new_name(successor);
    fleet_.launch(successor);
    await_ready(successor);
  });
}

void Platform::await_heal_after(int64_t seconds) {
  steps_.await([this, seconds] {
    for (Machine* machine : fleet_.running()) {
      if (machine->node() == nullptr) return machine->name() + " fails to start";
      const int64_t value = machine->node()->runtime().values().heal_after_s;
      if (value == seconds) continue;
      return fmt::format("{} has heal-after {} instead of {}", machine->name(), value, seconds);
    }
    return std::string();
  });
}

void Platform::await_ready(Machine& machine) {
  steps_.await([&machine] {
    const std::string reason = probe_readiness(machine);
    return reason.empty() ? reason : machine.name() + " does not become ready: " + reason;
  });
}

void Platform::await_all_ready() {
  for (Machine* machine : fleet_.members()) await_ready(*machine);
}

void Platform::await_service(FleetClients::Access access) {
  steps_.then([this] { probe_error_ = "no reply"; });
  steps_.await([this, access] {
    if (probe_error_.empty()) return std::string();
    if (!std::exchange(is_probing_, true)) {
      clients_.probe(access, [this](const std::string& error) {
        probe_error_ = error;
        world_.queue().schedule(error.empty() ? 0 : kUsPerSecond, [this] { is_probing_ = false; });
      });
    }
    return "service does not resume: " + probe_error_;
  });
}

// --- choices -------------------------------------------------------------------------------------

std::vector<Machine*> Platform::shuffled_members() {
  std::vector<Machine*> machines = fleet_.members();
  for (size_t i = machines.size(); i > 1; --i) std::swap(machines[i - 1], machines[rng_.below(i)]);
  return machines;
}

Machine* Platform::draw_member_to_rejoin() {
  for (Machine* machine : shuffled_members()) {
    if (rejoining_.insert(machine->index()).second) return machine;
  }
  return nullptr;
}

bool Platform::accept_exit(const Machine& machine, ProcessEvent event) {
  // Random faults stop processes, fail starts, and get members forgotten.
  if (faults_.is_active() && event == ProcessEvent::gave_up) rejoining_.insert(machine.index());
  return faults_.is_active() || machine.is_kept_down() || rejoining_.contains(machine.index()) ||
         std::ranges::count(fleet_.members(), &machine) == 0;
}

}  // namespace quoris::sim

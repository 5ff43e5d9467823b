#include "sim/world.h"

#include <fmt/format.h>

namespace quoris::sim {

namespace {

// Streams of randomness below this one are machines'.
constexpr uint64_t kNamedStreams = uint64_t{1} << 32;

constexpr size_t kSeeds = 2;

}  // namespace

std::string_view name_of(ProcessEvent event) {
  switch (event) {
    case ProcessEvent::started:
      return "started";
    case ProcessEvent::ready:
      return "ready";
    case ProcessEvent::start_failed:
      return "start failed";
    case ProcessEvent::stopped:
      return "stopped";
    case ProcessEvent::killed:
      return "killed";
    case ProcessEvent::power_cut:
      return "power cut";
    case ProcessEvent::paused:
      return "paused";
    case ProcessEvent::resumed:
      return "resumed";
    case ProcessEvent::gave_up:
      return "gave up";
  }
  return {};
}

void Checker::complain(std::string text) {
  if (complaints_.size() >= kComplaintsMax) return;
  complaints_.push_back(std::move(text));
  world_.note_complaint();
}

void Checker::excuse(Excuse reason, uint64_t times) { world_.note_excuse(reason, times); }

bool Checker::excuse_if(bool applies, Excuse reason) {
  if (applies) excuse(reason);
  return applies;
}

World::World(const Options& options)
    : options_(options),
      own_queue_(std::make_unique<EventQueue>()),
      own_network_(std::make_unique<SimNetwork>(*own_queue_, rng_for("network"))) {
  network_.set_quality(options.link);
  network_.set_watcher(this);
  add_machines("10.0");
}

World::World(Options options, World& first) : options_(std::move(options)), first_(first) {
  add_machines("10.20");
}

void World::add_machines(std::string_view subnet) {
  for (size_t i = 0; i < options_.nodes + options_.spares; ++i) {
    machines_.push_back(std::make_unique<Machine>(
        *this, Machine::Options{.index = i,
                                .address = fmt::format("{}.{}.{}", subnet, i / 250, i % 250 + 1),
                                .seed = options_.seed,
                                .settings = options_.settings,
                                .is_in_cluster = options_.is_cluster}));
  }
}

// The observers are already destroyed, and a node deletes its spill files as it ends.
World::~World() { remove_observers(); }

void World::start() {
  for (size_t i = 0; i < options_.nodes; ++i) machines_[i]->deploy();
}

std::vector<HostPort> World::seeds_for(const Machine& newcomer) {
  std::vector<HostPort> seeds;
  const bool is_founder = newcomer.index() == 0 && newcomer.is_first_of_its_name();
  if (is_founder || newcomer.is_second_founder()) return seeds;
  // Nodes that leave are the last resort: without a seed the newcomer would found a cluster.
  for (const bool is_leaving : {false, true}) {
    for (const auto& machine : machines_) {
      if (machine.get() == &newcomer || !machine->is_deployed()) continue;
      if (machine->is_leaving() != is_leaving || machine->is_second_founder()) continue;
      seeds.push_back({.host = network_.address(machine->host()), .port = Machine::kClusterPort});
      if (seeds.size() == kSeeds) break;
    }
    if (!seeds.empty()) break;
  }
  return seeds;
}

SimRng World::rng_for(uint64_t seed, std::string_view name) {
  return {seed, kNamedStreams | (hash_bytes(name, {}) >> 1)};
}

size_t World::random_node(SimRng& rng) const {
  std::vector<size_t> nodes;
  for (const auto& machine : machines_) {
    if (machine->is_deployed()) nodes.push_back(machine->index());
  }
  return nodes.empty() ? 0 : nodes[rng.below(nodes.size())];
}

void World::note_process(Machine& machine, ProcessEvent event) {
  hash_.mix({.what = RunHash::What::process,
             .at_us = now_us(),
             .first = machine.index(),
             .second = static_cast<uint64_t>(event)},
            {});
  for (Observer* observer : observers_) observer->on_process(machine, event);
}

void World::note_disk_step(Machine& machine, SimDisk::Operation operation, const std::string& path,
                           std::string_view bytes) {
  hash_.mix({.what = RunHash::What::disk_step,
             .at_us = now_us(),
             .first = machine.index(),
             .second = static_cast<uint64_t>(operation)},
            bytes.empty() ? path : bytes);
  for (Observer* observer : observers_) observer->on_disk_step(machine, operation, path, bytes);
}

void World::note_operation(const Operation& operation) {
  for (Observer* observer : observers_) observer->on_operation(operation);
}

void World::note_fault(const FaultEvent& fault) {
  for (Observer* observer : observers_) observer->on_fault(fault);
}

void World::on_delivered(HostId from, HostId to, uint64_t connection, std::string_view bytes) {
  hash_.mix({.what = RunHash::What::delivered,
             .at_us = now_us(),
             .first = (uint64_t{index_of(from)} << 32) | index_of(to),
             .second = connection},
            bytes);
  for (Observer* observer : observers_) observer->on_delivered(from, to, bytes);
}

void World::on_connection(HostId from, HostId to, uint64_t /*connection*/, std::string_view what) {
  for (Observer* observer : observers_) observer->on_connection(from, to, what);
}

}  // namespace quoris::sim

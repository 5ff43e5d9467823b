#include "sim/scenarios/standby/sites.h"

#include <algorithm>

#include "cluster/raft/raft_files.h"
#include "persistence/paths.h"
#include "sim/cluster_looks.h"
#include "sites/replicaof/replicaof.h"
#include "switchover/diverged_tail.h"

namespace quoris::sim {

namespace {

World::Options second_site_options(const World& first) {
  SimRng rng = first.rng_for("second site");
  const bool is_cluster = rng.chance(700);
  return {.seed = rng.below(UINT64_MAX),
          .nodes = is_cluster ? 3U : 1U,
          .is_cluster = is_cluster,
          .shares_data = is_cluster,
          .settings = first.options().settings,
          .partitions = static_cast<uint16_t>(rng.chance(500) ? 1 : 4),
          .link = first.options().link,
          .disk_latency_us = first.options().disk_latency_us,
          .coalesces_ticks = first.options().coalesces_ticks,
          // A source with key groups gets a standby with other ones.
          .key_layout =
              KeyLayout::parse(first.options().key_layout.has_groups() ? "*3 *:" : "").value()};
}

}  // namespace

Sites::Sites(const Scenario::Context& context)
    : first_(context.world), faults_(context.faults), second_(second_site_options(first_), first_) {
  for_each_link([this](HostId from, HostId to) {
    first_.network().set_quality(from, to, {.latency_us = kRoundTripUs / 2});
  });
}

void Sites::for_each_link(const std::function<void(HostId, HostId)>& visit) {
  for (size_t i = 0; i < first_.nodes(); ++i) {
    for (size_t j = 0; j < second_.nodes(); ++j) {
      visit(first_.machine(i).host(), second_.machine(j).host());
      visit(second_.machine(j).host(), first_.machine(i).host());
    }
  }
}

Words Sites::replicaof(size_t site) {
  return {"REPLICAOF", first_.network().address((*this)[site].machine(0).host()),
          std::to_string(Machine::kClientPort)};
}

bool Sites::is_up(size_t site) {
  World& world = (*this)[site];
  if (world.now_us() <= disturbed_until_us_) return false;
  return world.is_cluster() ? is_healthy(world) : world.machine(0).is_serving();
}

bool Sites::has_role(size_t site, bool is_source) {
  World& world = (*this)[site];
  for (size_t i = 0; i < world.nodes(); ++i) {
    server::Node* const node = world.machine(i).node();
    if (node == nullptr) continue;
    const std::optional<server::SourceSetting>& source = node->runtime().upstream().source;
    if (node->runtime().is_paused() || source.has_value() == is_source) return false;
    if (!source) continue;
    const bool is_linked = node->modules().replicaof.status().is_up();
    if (!is_linked || source->is_promoting || !source->handover_id.empty()) return false;
  }
  return true;
}

std::optional<size_t> Sites::source() {
  if (!is_up(0) || !is_up(1)) return std::nullopt;
  for (size_t site = 0; site < 2; ++site) {
    if (has_role(site, true) && has_role(1 - site, false)) return site;
  }
  return std::nullopt;
}

bool Sites::has_stopped_link() {
  for (World* world : {&first_, &second_}) {
    for (size_t i = 0; i < world->nodes(); ++i) {
      server::Node* const node = world->machine(i).node();
      if (node != nullptr && node->modules().replicaof.status().needs_operator) return true;
    }
  }
  return false;
}

Machine& Sites::owner(size_t site) {
  World& world = (*this)[site];
  if (!world.is_cluster()) return world.machine(0);
  return *machine_of(world, newest_map(world)->partitions.front().primary.node);
}

Machine& Sites::holder(size_t site) {
  World& world = (*this)[site];
  const auto source = world.is_cluster() ? server::source_in(*newest_map(world)) : std::nullopt;
  return source ? *machine_of(world, source->holder) : world.machine(0);
}

void Sites::crash(Machine& machine, uint64_t lasts_us) {
  const uint64_t now_us = first_.now_us();
  disturbed_until_us_ = std::max(disturbed_until_us_, now_us + lasts_us);
  const size_t index = machine.index();
  if (index < first_.nodes() && &first_.machine(index) == &machine) {
    return faults_.begin(
        {.kind = FaultKind::kill, .node = index, .at_us = now_us, .lasts_us = lasts_us});
  }
  machine.kill();
  first_.queue().schedule(lasts_us, [&machine] { machine.start_soon(); });
}

void Sites::separate(uint64_t lasts_us, bool resets) {
  disturbed_until_us_ = std::max(disturbed_until_us_, first_.now_us() + lasts_us);
  for_each_link([this, resets](HostId from, HostId to) {
    if (resets) first_.network().reset_connections(from, to);
    first_.network().cut(from, to);
  });
  first_.queue().schedule(lasts_us, [this] {
    for_each_link([this](HostId from, HostId to) { first_.network().mend(from, to); });
  });
}

std::string Sites::saved_tails(size_t site) {
  World& world = (*this)[site];
  std::string text;
  for (size_t i = 0; i < world.nodes(); ++i) {
    Disk& disk = world.machine(i).disk();
    const auto names = disk.list(Machine::kDirectory);
    if (!names) continue;
    for (const std::string& name : *names) {
      if (!name.starts_with(server::kDivergedTailPrefix)) continue;
      text += raft::read_file(disk, persistence::join(Machine::kDirectory, name)).value();
    }
  }
  return text;
}

}  // namespace quoris::sim

// FaultDriver: deaths and cuts at the moments that matter to shared data.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/faults/fault_driver.h"

namespace quoris::sim {

namespace {

using enum FaultKind;

// After the death that is to bring the moment about. Time for that node to come back is in it.
constexpr uint64_t kAmbushUs = 5 * kUsPerSecond;

// So long a copy misses changes before who has them dies: less than it takes to miss the node.
constexpr uint64_t kBehindMinUs = 50 * kUsPerMs;
constexpr uint64_t kBehindMaxUs = 400 * kUsPerMs;

// Of so many nodes two are a minority.
constexpr size_t kNodesForTwo = 5;

bool is_taking_over(const data::Partition& partition, NodeNumber self) {
  return partition.entry().primary.node == self && !partition.is_led_here();
}

// On either side.
bool is_in_walk(const data::Partition& partition) {
  return partition.replica().resync_sender().resync_count() > 0 ||
         partition.replica().is_resyncing();
}

// The moment that an ambush is laid at.
bool is_at_moment(FaultKind kind, const data::Partition& partition, NodeNumber self) {
  switch (kind) {
    case crash_in_takeover:
      return is_taking_over(partition, self);
    case crash_in_move:
      return partition.is_led_here() && partition.entry().is_moving();
    default:
      return is_in_walk(partition);
  }
}

// Changes are on their way that no other node has acknowledged.
bool has_unanswered(const data::Replicator& replicator) {
  return std::ranges::any_of(replicator.peer_progress(),
                             [](const auto& follower) { return follower.lag > 0; });
}

}  // namespace

void FaultDriver::begin_on_data(const Planned& planned) {
  if (planned.kind == lead_alone || planned.kind == long_cut) return leave_alone(planned);
  if (planned.kind == cancel_wish) return wish_and_cancel(planned);
  if (planned.kind == leave_and_fail || planned.kind == remove_down ||
      planned.kind == any_command) {
    return begin_by_operator(planned);
  }
  down_us_[planned.node] = planned.lasts_us;
  if (planned.kind == crash_ahead) return let_fall_behind(planned);
  tell(planned, true);
  ambush_ = planned;
  if (planned.kind == crash_in_move) {
    tell_node(planned.node, fmt::format("CONFIG SET weight {}", 1 + planned.strength % 4));
  } else if (planned.kind != crash_at_write) {
    world_.machine(planned.node).kill();
  }
  world_.queue().schedule(kAmbushUs, [this, at_us = planned.at_us] {
    if (ambush_ && ambush_->at_us == at_us) ambush_.reset();
  });
}

// Others take over while it answers its clients as long as it may.
void FaultDriver::leave_alone(const Planned& planned) {
  std::vector<size_t> groups = apart(planned.node);
  if (nodes_at_start_ >= kNodesForTwo) groups[(planned.node + 1) % nodes_at_start_] = 1;
  const bool hears = planned.strength % 3 == 1;
  const bool is_heard = planned.strength % 3 == 2;
  Links links;
  for (size_t alone = 0; alone < world_.nodes(); ++alone) {
    for (size_t other = 0; other < world_.nodes(); ++other) {
      if (groups[alone] == 0 || groups[other] != 0) continue;
      const HostId from = world_.machine(other).host();
      const HostId to = world_.machine(alone).host();
      if (!hears) links.emplace_back(from, to);
      if (!is_heard) links.emplace_back(to, from);
    }
  }
  tell(planned, true,
       fmt::format("for {} ms{}", planned.lasts_us / kUsPerMs,
                   hears      ? ", and hears the others"
                   : is_heard ? ", and is heard by the others"
                              : ""));
  disturb_network(std::min(world_.now_us() + planned.lasts_us, until_us_), std::move(groups));
  cut_links(links, planned.lasts_us);
  end_later(planned, [] {});
}

void FaultDriver::let_fall_behind(const Planned& planned) {
  if (nodes_at_start_ < 2) return die(world_.machine(planned.node), planned);
  const size_t others = nodes_at_start_ - 1;
  const size_t behind = (planned.node + 1 + (planned.strength >> 8) % others) % (others + 1);
  const uint64_t after_us = kBehindMinUs + (planned.strength >> 16) % (kBehindMaxUs - kBehindMinUs);
  tell(planned, true,
       fmt::format("when node {} has missed {} ms", behind + 1, after_us / kUsPerMs));
  const HostId ahead = world_.machine(planned.node).host();
  const HostId other = world_.machine(behind).host();
  disturb_network(std::min(world_.now_us() + after_us, until_us_));
  cut_links({{ahead, other}, {other, ahead}}, after_us + 1);
  world_.queue().schedule(after_us, [this, planned] {
    if (world_.now_us() < until_us_) die(world_.machine(planned.node), planned);
  });
}

void FaultDriver::look_into_ambush(Machine& machine) {
  const data::Replicator* replicator = replicator_of(machine);
  const bool is_its_node = machine.index() == ambush_->node;
  if (replicator == nullptr) return;
  if (ambush_->kind == crash_at_write) {
    if (is_its_node && has_unanswered(*replicator)) die(machine, *std::exchange(ambush_, {}));
    return;
  }
  if (ambush_->kind == crash_in_takeover && is_its_node) return;
  for (uint16_t i = 0; i < replicator->count(); ++i) {
    const data::Partition& partition = replicator->partition(PartitionIndex{i});
    if (!is_at_moment(ambush_->kind, partition, machine.control()->number())) continue;
    return die(machine, *std::exchange(ambush_, {}));
  }
}

void FaultDriver::die(Machine& machine, const Planned& planned) {
  down_us_[machine.index()] = planned.lasts_us;
  if (planned.strength % 2 == 0) return machine.cut_power();
  world_.queue().schedule(0, [&machine] { machine.kill(); });
}

}  // namespace quoris::sim

#include "sim/scenarios/platform/move_checker.h"

#include <fmt/format.h>

#include "sim/cluster_looks.h"
#include "sim/heap_model.h"

namespace quoris::sim {

void MoveChecker::on_turn(Machine& machine) {
  check_memory(machine);
  if (world().now_us() < due_us_) return;
  due_us_ = world().now_us() + kIntervalUs;
  check_majorities();
}

void MoveChecker::on_client_reply(const ReplyEvent& reply) {
  // The scenario may have made the index fail. GreenChecker judges its queries.
  if (reply.command == "FT.SEARCH") return;
  if (!reply.error.starts_with("OOM") || !is_calm_since(reply.sent_us)) return;
  complain(fmt::format("{} us: without a new fault, node {} answers {} with {}", world().now_us(),
                       reply.node + 1, reply.command, reply.error));
}

void MoveChecker::check_memory(Machine& machine) {
  const uint64_t limit = machine.node()->runtime().values().memory_limit;
  if (limit == 0) return;
  const uint64_t bytes = modeled_resident_bytes(*machine.node());
  if (bytes <= limit) return;
  complain(fmt::format("{} us: {} uses {} bytes of a memory-limit of {}", world().now_us(),
                       machine.name(), bytes, limit));
}

void MoveChecker::check_majorities() {
  const topology::ClusterMap* const map = newest_map(world());
  if (map == nullptr) return;
  const uint64_t now_us = world().now_us();
  // The partitions of a split inherit the time of the whole.
  served_us_.resize(map->partitions.size(), served_us_.empty() ? 0 : served_us_.front());
  for (size_t i = 0; i < served_us_.size(); ++i) {
    uint64_t& served_us = served_us_[i];
    const PartitionIndex index{static_cast<uint16_t>(i)};
    if (has_majority(index, map->partitions[i])) served_us = now_us;
    if (now_us < served_us + kReactionUs || !is_calm_since(served_us)) continue;
    complain(fmt::format("{} us: without a new fault, partition {} has lost its serving majority",
                         served_us, i));
    served_us = 0;
  }
}

bool MoveChecker::has_majority(PartitionIndex index, const topology::Partition& entry) {
  return data::is_majority(entry.replicas, [&](NodeNumber node) {
    Machine* const machine = machine_of(world(), node);
    if (machine == nullptr || !machine->is_serving() || partitions_on(*machine) == 0) return false;
    const data::Partition& partition = partition_on(*machine, index);
    return partition.entry().epoch == entry.epoch && partition.replica().is_in_sync();
  });
}

bool MoveChecker::is_calm_since(uint64_t time_us) const {
  return time_us > fleet_.last_fault_us() + kReactionUs;
}

}  // namespace quoris::sim

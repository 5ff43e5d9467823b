#include "sim/scenarios/order/session_watch.h"

#include <algorithm>
#include <utility>

#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/connection/connections.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

uint64_t count_errors(const server::NodeStats& stats,
                      std::initializer_list<std::string_view> codes) {
  uint64_t total = 0;
  for (const auto& [code, count] : stats.error_codes) {
    if (std::ranges::count(codes, code) > 0) total += count;
  }
  return total;
}

}  // namespace

bool SessionWatch::has_ended(const Reply& reply) const {
  Machine& machine = world_.machine(reply.node);
  if (machine.node() == nullptr || machine.lives() != reply.life) return true;
  const server::Runtime& runtime = machine.node()->runtime();
  if (runtime.is_sealed() || runtime.cluster() == nullptr) return true;
  const topology::Member* const self = runtime.cluster()->map().find(runtime.cluster()->number());
  return self == nullptr || self->departs;
}

const server::Session* SessionWatch::find(const Reply& reply, std::string_view name) const {
  if (has_ended(reply)) return nullptr;
  for (const server::Session* const session :
       world_.machine(reply.node).node()->connections().clients().all()) {
    if (session->name() == name) return session;
  }
  return nullptr;
}

void SessionWatch::on_turn(Machine& machine) {
  if (machine.node() == nullptr) return;
  const server::NodeStats& stats = machine.node()->runtime().stats();
  Node& node = nodes_[machine.index()];
  if (std::exchange(node.life, machine.lives()) != machine.lives())
    node.failures = node.refusals = 0;
  const uint64_t refusals =
      count_errors(stats, {"BUSY", "EXECABORT", "MISCONF", "NOREPLICAS", "OOM", "TRYAGAIN"});
  if (std::exchange(node.refusals, refusals) != refusals && replicator_of(machine) != nullptr) {
    for (uint16_t i = 0; i < world_.options().partitions; ++i) {
      const PartitionIndex partition{i};
      if (partition_on(machine, partition).is_led_here()) refused_us_[partition] = world_.now_us();
    }
  }
  uint64_t failures =
      refusals + count_errors(stats, {"LOADING", "NOPRIMARY", "UNAVAILABLE", "UNCERTAIN"});
  for (const auto& ends : stats.levels.reads) failures += ends.refused + ends.uncertain;
  for (const auto& ends : stats.levels.writes) failures += ends.refused + ends.uncertain;
  if (std::exchange(node.failures, failures) != failures) {
    node.applied_us[Excuse::session_failure] = world_.now_us();
  }
  if (machine.node()->runtime().formation_gate().is_closed()) {
    node.applied_us[Excuse::session_forming] = world_.now_us();
  }
  // A node that is cut off closes connections instead of starting their work.
  const member::Replication* const replication = machine.node()->runtime().replication();
  if (replication != nullptr && replication->is_cut_off()) {
    node.applied_us[Excuse::session_cut_off] = world_.now_us();
  }
}

bool SessionWatch::has_primary_refused(const Words& keys, uint64_t since_us) const {
  const auto has_refused = [&](PartitionIndex partition) {
    const auto found = refused_us_.find(partition);
    return found != refused_us_.end() && found->second >= since_us;
  };
  return has_refused(PartitionIndex{0}) || std::ranges::any_of(keys, [&](const std::string& key) {
           return has_refused(final_partition_of(world_, key));
         });
}

std::optional<Excuse> SessionWatch::excuse_at(size_t node, uint64_t since_us) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return std::nullopt;
  for (const auto& [excuse, at_us] : found->second.applied_us) {
    if (at_us >= since_us) return excuse;
  }
  return std::nullopt;
}

}  // namespace quoris::sim

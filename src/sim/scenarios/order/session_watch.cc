#include "sim/scenarios/order/session_watch.h"

#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/connection/connections.h"

namespace quoris::sim {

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
  uint64_t failures = stats.errors;
  for (const auto& ends : stats.levels.reads) failures += ends.refused + ends.uncertain;
  for (const auto& ends : stats.levels.writes) failures += ends.refused + ends.uncertain;
  if (std::exchange(failures_[{machine.index(), machine.lives()}], failures) != failures) {
    applied_us_[Excuse::session_failure] = world_.now_us();
  }
  if (machine.node()->runtime().formation_gate().is_closed()) {
    applied_us_[Excuse::session_forming] = world_.now_us();
  }
  // A node that is cut off closes connections instead of starting their work.
  const member::Replication* const replication = machine.node()->runtime().replication();
  if (replication != nullptr && replication->is_cut_off()) {
    applied_us_[Excuse::session_cut_off] = world_.now_us();
  }
}

std::optional<Excuse> SessionWatch::excuse_since(uint64_t since_us) const {
  for (const auto& [excuse, at_us] : applied_us_) {
    if (at_us >= since_us) return excuse;
  }
  return std::nullopt;
}

}  // namespace quoris::sim

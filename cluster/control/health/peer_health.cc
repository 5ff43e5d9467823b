#include "cluster/control/health/peer_health.h"

#include "base/assert.h"

namespace quoris::control {

PeerHealth::Row PeerHealth::of(NodeNumber node) const {
  const auto found = rows_.find(node);
  return found == rows_.end() ? Row{} : found->second;
}

Liveness PeerHealth::liveness(NodeNumber node) const {
  const membership::Member* seen = gossip_ == nullptr ? nullptr : gossip_->find(node);
  if (seen == nullptr) return Liveness::unknown;
  if (seen->is_down()) return Liveness::down;
  return seen->standing.health == membership::Health::alive ? Liveness::alive : Liveness::suspect;
}

bool PeerHealth::is_well(NodeNumber node) const {
  using membership::Notes;
  constexpr uint32_t kUnfit =
      Notes::kDiskFailing | Notes::kLeaving | Notes::kLoading | Notes::kDeclinesPartitions;
  return liveness(node) == Liveness::alive && (gossip_->find(node)->notes.flags & kUnfit) == 0;
}

topology::IndexState PeerHealth::index_state(NodeNumber node) const {
  const membership::Member* seen = gossip_ == nullptr ? nullptr : gossip_->find(node);
  return index_state_in(seen == nullptr ? 0 : seen->notes.flags);
}

void PeerHealth::set_relaying(NodeNumber node, Relaying next, Relay relay) {
  Row& row = rows_[node];
  const bool was_bypassed = bypassed_.erase(node) > 0;
  if (next != Relaying::none && !was_bypassed) QUORIS_ASSERT(row.link != LinkState::responsive);
  if (next == Relaying::data) QUORIS_ASSERT(row.relaying == Relaying::all);
  row.relaying = next;
  row.relay = relay;
  if (row.relays_control()) QUORIS_ASSERT(relay.via != topology::kNoNode && relay.via != node);
  if (next == Relaying::data || next == Relaying::all) bypassed_.insert(node);
}

void PeerHealth::stop_relaying(NodeNumber node, Relaying traffic) {
  const Row row = of(node);
  if (traffic == Relaying::all || traffic == row.relaying) {
    set_relaying(node, Relaying::none, {});
  } else if (row.relaying == Relaying::all) {
    set_relaying(node, traffic == Relaying::data ? Relaying::control : Relaying::data, row.relay);
  }
}

void PeerHealth::keep_members(const topology::ClusterMap& map) {
  for (auto& [node, row] : rows_) {
    if (map.find(node) != nullptr) continue;
    stop_relaying(node, Relaying::all);
    row.link = LinkState::responsive;
  }
  std::erase_if(rows_, [&map](const auto& each) {
    return map.find(each.first) == nullptr && each.second.activity == member::Activity::normal;
  });
}

}  // namespace quoris::control

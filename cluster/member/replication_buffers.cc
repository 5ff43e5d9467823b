// The part of Replication that watches the send queues of the data links.
#include <algorithm>

#include "base/units.h"
#include "cluster/data/replicator.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "cluster/member/routes.h"

namespace quoris::member {

void Replication::set_memory_limits(const MemoryLimits& limits) {
  memory_limits_ = limits;
  if (replicator_ != nullptr) replicator_->set_memory_limits(limits);
}

double Replication::share_replicated_at(NodeNumber node) {
  return replicator_->share_replicated_at(node);
}

size_t Replication::queued_bytes(NodeNumber node) {
  const bool is_relayed = routes_ && routes_->has(node);  // then any link may carry it
  size_t bytes = 0;
  for (const topology::Member& member : parts_.member.map().members) {
    if (member.number != node && !is_relayed) continue;
    bytes = std::max(bytes, parts_.member.links().queued_bytes(member.number, bus::LinkKind::data));
  }
  return bytes;
}

bool Replication::has_congested_link() {
  const size_t threshold =
      std::min(memory_limits_.peer_buffer, data::Pipe::kWaitingMax) / data::kPeerShare;
  bool is_congested = false;
  for (const topology::Member& member : parts_.member.map().members) {
    if (parts_.member.links().queued_bytes(member.number, bus::LinkKind::data) < threshold) {
      congested_since_us_.erase(member.number);
      continue;
    }
    const uint64_t now_us = parts_.env.clock.monotonic_ns() / kNsPerUs;
    const uint64_t since_us = congested_since_us_.try_emplace(member.number, now_us).first->second;
    is_congested = is_congested || now_us < since_us + timing().publisher_wait_us;
  }
  return is_congested;
}

}  // namespace quoris::member

// The part of Replication that watches the send queues of the data links.
#include <algorithm>

#include "base/units.h"
#include "cluster/bus/channel.h"
#include "cluster/data/replicator.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/member/message_order.h"
#include "cluster/member/messages.h"
#include "cluster/member/replication.h"
#include "cluster/member/routes.h"
#include "cluster/topology/node_numbers.h"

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
    if (parts_.member.links().queued_bytes(member.number, bus::LinkKind::data) < threshold &&
        !message_backlogs_.contains(member.number)) {
      congested_since_us_.erase(member.number);
      continue;
    }
    const uint64_t now_us = parts_.env.clock.monotonic_ns() / kNsPerUs;
    const uint64_t since_us = congested_since_us_.try_emplace(member.number, now_us).first->second;
    is_congested = is_congested || now_us < since_us + timing().publisher_wait_us;
  }
  return is_congested;
}

size_t Replication::buffered_bytes() const {
  return replicator_ == nullptr ? 0 : replicator_->buffered_bytes();
}

// --- Pub/Sub messages ----------------------------------------------------------------------------

size_t Replication::memory_to_publish(const MessageView& message) const {
  return message_order_->memory_to_publish(message, clock_us());
}

void Replication::set_message_memory_check(std::function<bool(size_t)> take_memory) {
  message_order_->set_memory_check(std::move(take_memory));
}

bool Replication::send_message_part(NodeNumber to, const Notification& part) {
  // Each link has its own copy, which can't be shed. The rest of its queue is left to data frames.
  if (queued_bytes(to) >= std::clamp<size_t>(memory_limits_.peer_buffer, 4U << 20, 56U << 20)) {
    return false;
  }
  if (routes_->has(to)) {
    routes_->notify(to, part);
    return true;
  }
  const bus::SendResult result = bus::Channel<DataMessages>(parts_.member.links()).send(to, part);
  has_sent_ = has_sent_ || result == bus::SendResult::sent;
  return result == bus::SendResult::sent || result == bus::SendResult::too_large;
}

void Replication::send_message(NodeNumber to, std::vector<Notification>& parts,
                               std::vector<MessageBacklog::Part>& shared) {
  const auto part_at = [&](size_t i) -> const Notification& {
    return shared.empty() ? parts[i] : *shared[i];
  };
  size_t sent = 0;
  if (!message_backlogs_.contains(to)) [[likely]] {
    while (sent < parts.size() && send_message_part(to, part_at(sent))) ++sent;
    if (sent == parts.size() || !is_reachable(to)) return;
  }
  while (shared.size() < parts.size()) {
    shared.push_back(std::make_shared<const Notification>(std::move(parts[shared.size()])));
  }
  MessageBacklog& backlog = message_backlogs_[to];
  if (backlog.bytes() > MessageBacklog::kBytesMax) drop_message_backlog(to);
  for (; sent < shared.size(); ++sent) backlog.add(shared[sent]);
}

bool Replication::is_reachable(NodeNumber node) const {
  return routes_->has(node) || parts_.member.links().is_up(node, bus::LinkKind::data);
}

void Replication::drain_message_backlogs() {
  topology::keep_members(message_backlogs_, parts_.member.map());
  const bool knows_notices = supports(topology::Feature::client_limits);
  for (auto& [node, backlog] : message_backlogs_) {
    if (!is_reachable(node)) {
      backlog.drop();
      continue;
    }
    backlog.drain([&, to = node](const Notification& part) {
      return (part.kind == Notification::Kind::messages_lost && !knows_notices) ||
             send_message_part(to, part);
    });
  }
  std::erase_if(message_backlogs_, [](const auto& each) { return each.second.empty(); });
}

void Replication::drop_message_backlog(NodeNumber node) {
  MessageBacklog& backlog = message_backlogs_.at(node);
  parts_.log.write(LogLevel::warning,
                   "dropping {} bytes of Pub/Sub messages for node {}, which receives them too "
                   "slowly. Their subscribers there will be disconnected",
                   backlog.bytes(), raw(node));
  backlog.drop();
}

void Replication::announce_lost_message(std::string_view channel) {
  for (const topology::Member& member : parts_.member.map().members) {
    if (member.number != parts_.member.number())
      message_backlogs_[member.number].note_lost(channel);
  }
}

}  // namespace quoris::member

#include "routing/messages/message_filter.h"

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"

namespace quoris::server {
namespace {

// One extra tick covers a grant just before a tick. The other covers the drift of the clocks, and
// the half period by which coalesced ticks can be early.
constexpr uint64_t kFilterGrantTicks = MessageFilter::kLeaseUs / SharedTable::kTickUs + 2;
constexpr uint64_t kFilterRenewalTicks = 4;
// A node renews its leases for a minute after its last message.
constexpr uint64_t kFilterIdleTicks = 600;

}  // namespace

void MessageFilter::send(NodeNumber to, Message message) {
  if (runtime_.cluster()->map().find(to) == nullptr) return;
  if (QUORIS_FAULT_POINT("server: a message about a filter lease is lost")) return;
  message.from = runtime_.cluster()->number();
  runtime_.replication()->notify(to, {.kind = member::Notification::Kind::filter_lease,
                                      .subject = {},
                                      .text = encode_fields(message)});
}

void MessageFilter::receive(const member::Notification& notification) {
  const auto message = decode_fields<Message>(notification.text);
  if (!message || runtime_.cluster()->map().find(message->from) == nullptr) return;
  if (message->is_from_publisher) return receive_from_publisher(*message);
  receive_as_publisher(*message);
}

void MessageFilter::tick() {
  if (++ticks_ < renews_until_tick_ && ticks_ % kFilterRenewalTicks == 0) {
    request_leases(runtime_.env().clock.monotonic_ns() / kNsPerUs);
  }
  const topology::ClusterMap& map = runtime_.cluster()->map();
  std::erase_if(leases_, [&map](const auto& one) { return map.find(one.first) == nullptr; });
  std::erase_if(grants_, [this](const auto& one) { return ticks_ >= one.second.until_tick; });
  assume_earlier_grants();
  resume_sessions();
  if (!waiting_.empty()) announce();
  overdue_updates_ = std::exchange(updates_at_tick_, announced_updates_);
}

void MessageFilter::report_tables(TableSizes& tables) const {
  const size_t members = runtime_.cluster()->map().members.size();
  tables.add("filter_leases", leases_.size() + grants_.size(), 2 * members);
  tables.add("unconfirmed_subscribers", waiting_.size());
}

// --- the publisher ------------------------------------------------------------------------------

void MessageFilter::note_published(uint64_t now_us) {
  if (ticks_ >= renews_until_tick_) request_leases(now_us);
  renews_until_tick_ = ticks_ + QUORIS_LIMIT("age: filter leases lapse soon", kFilterIdleTicks, 2);
}

void MessageFilter::request_leases(uint64_t now_us) {
  for (const topology::Member& member : runtime_.cluster()->map().members) {
    if (member.number == runtime_.cluster()->number()) continue;
    send(member.number, {.is_from_publisher = true,
                         .version = leases_[member.number].needed,
                         .asked_us = now_us,
                         .asked_boot = runtime_.cluster()->boot()});
  }
}

// The acknowledgement need not wait for the table's update: until then, nothing is skipped.
void MessageFilter::receive_as_publisher(const Message& message) {
  Lease& lease = leases_[message.from];
  if (message.version.boot < lease.needed.boot) return;
  if (message.version.boot > lease.needed.boot) lease = {};
  lease.needed = std::max(lease.needed, message.version);
  if (message.asked_us == 0) {
    send(message.from, {.is_from_publisher = true, .version = lease.needed});
  } else if (message.asked_boot == runtime_.cluster()->boot()) {
    lease.until_us = std::max(lease.until_us, message.asked_us + kLeaseUs);
  }
}

bool MessageFilter::may_skip(NodeNumber node, Channel channel, uint64_t now_us) const {
  const auto lease = leases_.find(node);
  if (lease == leases_.end()) return false;
  if (now_us >= lease->second.until_us &&
      !QUORIS_PLANTED("messages: a filter lease never expires")) {
    return false;
  }
  const PubSub::Kind kind = channel.is_shard ? PubSub::Kind::shard_channel : PubSub::Kind::channel;
  return table_.has_version(node, lease->second.needed) &&
         !table_.matches(node, kind, channel.name);
}

// --- the subscriber's node ----------------------------------------------------------------------

void MessageFilter::receive_from_publisher(const Message& message) {
  assume_earlier_grants();
  const SharedTable::Version needed{.boot = runtime_.cluster()->boot(), .updates = needed_updates_};
  // A new lease is bound by the version in its grant, so it holds up no earlier subscription.
  Grant& grant =
      grants_.try_emplace(message.from, Grant{.acknowledged = needed.updates}).first->second;
  if (message.version.boot == needed.boot) {
    grant.acknowledged = std::max(grant.acknowledged, message.version.updates);
  }
  // A publisher that can send but not receive must not renew its lease for ever.
  if (message.asked_us != 0 && grant.acknowledged >= overdue_updates_) {
    grant.until_tick = ticks_ + kFilterGrantTicks;
    send(message.from,
         {.version = needed, .asked_us = message.asked_us, .asked_boot = message.asked_boot});
  }
  resume_sessions();
}

// Any member may still hold a lease from this node's previous process. A grant to kNoNode stands
// for the holders that are not known yet.
void MessageFilter::assume_earlier_grants() {
  const member::Member& cluster = *runtime_.cluster();
  if (ticks_ >= kFilterGrantTicks || cluster.boot() <= BootNumber{1}) return;
  // Until the map names this process, it may lack members that the previous one knew.
  const topology::Member* const self = cluster.map().find(cluster.number());
  if ((self != nullptr && self->boot == cluster.boot()) ||
      QUORIS_PLANTED("messages: a stale map names all publishers")) {
    grants_.erase(topology::kNoNode);
  } else {
    grants_.try_emplace(topology::kNoNode, Grant{.until_tick = kFilterGrantTicks});
  }
  for (const topology::Member& member : cluster.map().members) {
    if (member.number == cluster.number()) continue;
    grants_.try_emplace(member.number, Grant{.until_tick = kFilterGrantTicks});
  }
}

uint64_t MessageFilter::acknowledged() const {
  uint64_t updates = needed_updates_;
  for (const auto& [node, grant] : grants_) updates = std::min(updates, grant.acknowledged);
  return updates;
}

void MessageFilter::await_publishers(Session& session, bool pauses_commands) {
  assume_earlier_grants();
  if (acknowledged() == needed_updates_ ||
      QUORIS_PLANTED("messages: a subscription is confirmed at once"))
    return;
  QUORIS_REACHED("server: a subscription waits for publishers");
  waiting_[session.id()] = needed_updates_;
  connections_.replies().withhold(session, pauses_commands);
}

void MessageFilter::end_turn() {
  if (!waiting_.empty() && announced_updates_ < needed_updates_) announce();
}

void MessageFilter::announce() {
  announced_updates_ = needed_updates_;
  for (const auto& [node, grant] : grants_) {
    if (grant.acknowledged >= needed_updates_) continue;
    send(node, {.version = {.boot = runtime_.cluster()->boot(), .updates = needed_updates_}});
  }
}

void MessageFilter::resume_sessions() {
  std::erase_if(waiting_, [this, updates = acknowledged()](const auto& one) {
    if (one.second > updates) return false;
    Session* const session = connections_.clients().find(one.first);
    if (session != nullptr) connections_.replies().resume(*session);
    return true;
  });
}

}  // namespace quoris::server

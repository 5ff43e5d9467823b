#include "server/exec/pubsub.h"

#include <span>
#include <vector>

#include "base/assert.h"
#include "base/memory_guard.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/replication.h"
#include "resp/reply_writer.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

bool is_large_message(std::string_view channel, std::string_view message) {
  return channel.size() + message.size() >= MemoryBudget::kSmallHolderBytes;
}

}  // namespace

PubSub::PubSub(Runtime& runtime, Connections& connections)
    : runtime_(runtime), connections_(connections) {
  connections_.storage().budget().add_holders(*this);
}

PubSub::~PubSub() { connections_.storage().budget().remove_holders(*this); }

Subscriptions::Names& PubSub::names(Subscriptions& subscriptions, Kind kind) {
  switch (kind) {
    case Kind::channel:
      return subscriptions.channels;
    case Kind::pattern:
      return subscriptions.patterns;
    case Kind::shard_channel:
      break;
  }
  return subscriptions.shard_channels;
}

void PubSub::subscribe(Session& session, Kind kind, std::string_view name) {
  Subscriptions& subscriptions = session.make_subscriptions();
  if (!names(subscriptions, kind).emplace(name).second) return;
  subscriptions.name_bytes += name.size();
  Channels& channels = channels_[static_cast<size_t>(kind)];
  auto found = channels.find(name);
  if (found == channels.end()) found = channels.emplace(name, Subscribers()).first;
  found->second.emplace(session.id(), &session);
  if (listener_) listener_(kind, name);
}

void PubSub::unsubscribe(Session& session, Kind kind, std::string_view name) {
  Subscriptions* subscriptions = session.subscriptions();
  if (subscriptions == nullptr) return;
  Subscriptions::Names& subscribed = names(*subscriptions, kind);
  const auto own = subscribed.find(name);
  if (own == subscribed.end()) return;
  subscriptions->name_bytes -= name.size();
  Channels& channels = channels_[static_cast<size_t>(kind)];
  const auto found = channels.find(name);
  QUORIS_ASSERT(found != channels.end());
  found->second.erase(session.id());
  if (found->second.empty()) channels.erase(found);
  if (listener_) listener_(kind, name);
  subscribed.erase(own);
}

void PubSub::forget(Session& session) {
  Subscriptions* subscriptions = session.subscriptions();
  if (subscriptions == nullptr) return;
  for (const Kind kind : kKinds) {
    Subscriptions::Names& subscribed = names(*subscriptions, kind);
    while (!subscribed.empty()) {
      const std::string name = *subscribed.begin();
      unsubscribe(session, kind, name);
    }
  }
}

template <class Visit>
void PubSub::for_each_receiver(Kind kind, std::string_view channel, const Visit& visit) const {
  const auto visit_all = [&visit](const Subscribers& subscribers) {
    for (const auto& [id, session] : subscribers) {
      if (!session->closes_now()) visit(*session);
    }
  };
  const auto found = channels(kind).find(channel);
  if (found != channels(kind).end()) visit_all(found->second);
  if (kind == Kind::shard_channel) return;
  for (const auto& [pattern, subscribers] : channels(Kind::pattern)) {
    if (glob_match(pattern, channel)) visit_all(subscribers);
  }
}

size_t PubSub::subscribers(Kind kind, std::string_view name) const {
  const auto found = channels(kind).find(name);
  return found == channels(kind).end() ? 0 : found->second.size();
}

size_t PubSub::size() const {
  size_t total = 0;
  for (const Channels& of_kind : channels_) total += of_kind.size();
  return total;
}

bool PubSub::has_subscribers() const {
  if (!channels(Kind::channel).empty() || !channels(Kind::pattern).empty()) return true;
  return runtime_.replication() != nullptr;  // maybe those of other nodes
}

std::optional<PubSub::Kind> PubSub::published_by(const command::Command& command) {
  if (command.spec->channels != command::ChannelUse::publish) return std::nullopt;
  return command.spec->name == "SPUBLISH" ? Kind::shard_channel : Kind::channel;
}

size_t PubSub::publish(Kind kind, std::string_view channel, std::string_view message) {
  request_.has_own_message = true;
  return route(request_db(), kind, channel, message);
}

size_t PubSub::publish_for(Session& publisher, Kind kind, std::string_view channel,
                           std::string_view message) {
  // A transaction may still write, and a link's writes may have come through another session.
  is_unrelated_ = !publisher.in_exec() && !publisher.is_inner &&
                  publisher.awaited() == Replies::Position{0} && !publisher.output().queue;
  const size_t sent = publish(kind, channel, message);
  is_unrelated_ = false;
  return sent;
}

void PubSub::publish_event(DbIndex db, std::string_view channel, std::string_view message) {
  route(db, Kind::channel, channel, message);
}

std::optional<DbIndex> PubSub::request_db() const {
  return request_.caller == nullptr ? std::nullopt : std::optional(request_.caller->db);
}

size_t PubSub::route(std::optional<DbIndex> db, Kind kind, std::string_view channel,
                     std::string_view message) {
  if (is_holding_ && !is_muted_) enqueue(kind, channel, message);
  if (is_holding_ || is_muted_) return receivers(kind, channel);
  if (runtime_.replication() == nullptr) {
    relay(kind, channel, message);
  } else if (!send_to_cluster(db, kind, channel, message)) {
    return receivers(kind, channel);
  }
  return kind == Kind::shard_channel ? deliver_to_shard(channel, message)
                                     : deliver(channel, message);
}

bool PubSub::send_to_cluster(std::optional<DbIndex> db, Kind kind, std::string_view channel,
                             std::string_view message) {
  using Sent = member::Notification::Kind;
  member::Replication& replication = *runtime_.replication();
  const member::MessageView view{
      .kind = kind == Kind::shard_channel ? Sent::shard_message : Sent::message,
      .subject = channel,
      .text = message};
  // It is too late to refuse the message of a transaction or script. The space above the ceiling
  // has room for the copy of a shorter one.
  if (channel.size() + message.size() > kMiB &&
      !connections_.client_memory().take(nullptr, replication.memory_to_publish(view))) {
    note_lost(channel);
    return false;
  }
  if (db && gate_ != nullptr) {
    Message copy{.kind = kind, .channel = std::string(channel), .text = std::string(message)};
    if (gate_->hold(*db, request_.caller, copy)) {
      request_.is_gated = request_.caller != nullptr;
      return false;
    }
  }
  relay(kind, channel, message);
  return replication.publish(view);
}

void PubSub::relay(Kind kind, std::string_view channel, std::string_view message) {
  if (relay_ != nullptr && !is_event_channel(channel)) relay_->on_message(kind, channel, message);
}

void PubSub::relay_loss() {
  if (relay_ != nullptr) relay_->on_loss();
}

void PubSub::note_source_loss() {
  if (runtime_.replication() != nullptr) return runtime_.replication()->note_abandoned_messages();
  if (runtime_.values().pubsub_disconnect_on_loss == DisconnectOnLoss::no) return;
  for (Session* session : connections_.clients().all()) {
    if (!session->is_subscribed() || session->closing() || session->is_dismissed) continue;
    if (session->consistency.read != Level::any) connections_.clients().dismiss(*session);
  }
}

bool PubSub::admit(Session& session, Kind kind, std::string_view channel,
                   std::string_view message) {
  if (!is_large_message(channel, message) || session.in_exec()) return true;
  ClientMemory& clients = connections_.client_memory();
  // Slow subscribers make room for their own copies, by being disconnected.
  uint64_t bytes = 0;
  for_each_receiver(kind, channel, [&](const Session& receiver) {
    bytes += net_growth(channel.size() + message.size(), receiver.output_memory());
  });
  if (const member::Replication* const replication = runtime_.replication()) {
    bytes += replication->memory_to_publish({.subject = channel, .text = message});
  }
  return clients.take_or_refuse(session, bytes,
                                kind == Kind::shard_channel ? "spublish" : "publish");
}

void PubSub::note_lost(std::string_view channel) {
  if (!is_event_channel(channel)) relay_loss();
  runtime_.replication()->announce_lost_message(channel);
  disconnect_subscribers(channel);
}

void PubSub::disconnect_subscribers(std::optional<std::string_view> channel) {
  const auto disconnect = [this](Session& session) {
    if (session.closing() || !session.is_subscribed()) return;
    connections_.storage().memory_incidents().report(
        MemoryAction::disconnected, session, "subscribe",
        "a node had no room for a message to this subscriber");
    session.close_now();
  };
  if (channel) {
    for_each_receiver(Kind::channel, *channel, disconnect);
    for_each_receiver(Kind::shard_channel, *channel, disconnect);
    return;
  }
  for (Session* session : connections_.clients().all()) disconnect(*session);
}

void PubSub::list_holders(std::vector<MemoryHolder>& holders) {
  member::Replication* const replication = runtime_.replication();
  if (replication == nullptr) return;
  for (const auto& [node, backlog] : replication->message_backlogs()) {
    holders.push_back({.bytes = backlog.bytes(), .shed = [replication, to = node] {
                         replication->drop_message_backlog(to);
                       }});
  }
}

void PubSub::enqueue(Kind kind, std::string_view channel, std::string_view message) {
  held_.push_back({.kind = kind,
                   .offset = held_bytes_.size(),
                   .channel_size = channel.size(),
                   .message_size = message.size()});
  held_bytes_.append(channel).append(message);
}

size_t PubSub::receivers(Kind kind, std::string_view channel) const {
  size_t total = 0;
  for_each_receiver(kind, channel, [&total](const Session& /*session*/) { ++total; });
  return total;
}

std::vector<PubSub::Message> PubSub::copy_held(size_t count) const {
  std::vector<Message> messages;
  for (const Held& held : std::span(held_).first(count)) {
    messages.push_back(
        {.kind = held.kind,
         .channel = held_bytes_.substr(held.offset, held.channel_size),
         .text = held_bytes_.substr(held.offset + held.channel_size, held.message_size)});
  }
  return messages;
}

void PubSub::release() {
  is_holding_ = false;
  if (held_.empty()) return;
  constexpr size_t kReleasedPerBreath = 1000;
  size_t released = 0;
  const std::string_view bytes = held_bytes_;
  for (const Held& held : held_) {
    const std::string_view channel = bytes.substr(held.offset, held.channel_size);
    route(request_db(), held.kind, channel,
          bytes.substr(held.offset + channel.size(), held.message_size));
    if (++released % kReleasedPerBreath == 0) runtime_.breather().breathe();
  }
  drop_held(0);
}

void PubSub::drop_held(size_t count) {
  constexpr size_t kKeptBytes = size_t{64} * 1024;
  if (count >= held_.size()) return;
  const bool is_large = held_memory() > kKeptBytes;
  held_bytes_.resize(held_[count].offset);
  held_.resize(count);
  if (!is_large) return;
  held_.shrink_to_fit();
  held_bytes_.shrink_to_fit();
}

size_t PubSub::deliver(std::string_view channel, std::string_view message) {
  size_t sent = 0;
  const Channels& by_name = channels(Kind::channel);
  const auto found = by_name.find(channel);
  if (found != by_name.end()) sent += send(found->second, {"message", channel, message});
  for (const auto& [pattern, subscribers] : channels(Kind::pattern)) {
    if (!glob_match(pattern, channel)) continue;
    sent += send(subscribers, {"pmessage", pattern, channel, message});
  }
  return sent;
}

size_t PubSub::deliver_to_shard(std::string_view channel, std::string_view message) {
  const Channels& by_name = channels(Kind::shard_channel);
  const auto found = by_name.find(channel);
  return found == by_name.end() ? 0 : send(found->second, {"smessage", channel, message});
}

size_t PubSub::send(const Subscribers& subscribers, std::initializer_list<std::string_view> parts) {
  const size_t bytes = total_length(parts);
  const auto write_parts = [parts](ByteChain& out) {
    resp::ReplyWriter writer(out, resp::Protocol::resp3);  // the same in both protocols
    for (const std::string_view part : parts) writer.bulk(part);
  };
  ByteChain body;  // a large message is not worth this further copy
  if (bytes < ByteChain::kChunkSize) write_parts(body);
  std::vector<std::string_view> pieces;
  body.pieces(pieces, SIZE_MAX);
  // A member's messages have passed the Gate.
  const bool awaits_log = runtime_.replication() == nullptr && !is_unrelated_;
  size_t sent = 0;
  for (const auto& [id, session] : subscribers) {
    if (session->closes_now()) continue;
    ++sent;
    if (session->closing() || !connections_.replies().admit_message(*session, bytes)) continue;
    if (awaits_log) Replies::hold_message(*session);
    ByteChain& out = session->subscriptions()->inbox(session->out());
    resp::ReplyWriter(out, session->protocol).push(parts.size());
    for (const std::string_view piece : pieces) out.append(piece);
    if (body.empty()) write_parts(out);
  }
  return sent;
}

}  // namespace quoris::server

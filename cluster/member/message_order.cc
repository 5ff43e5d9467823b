#include "cluster/member/message_order.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/field_codec.h"
#include "base/large_bytes.h"

namespace quoris::member {

MessageOrder::MessageOrder(NodeNumber self, BootNumber boot) : self_(self) {
  peers_[self].arrived = uint64_t{raw(boot)} << kMessageBitsPerBoot;
}

// The delay lets a stamp expire on all nodes, which would otherwise keep passing it back.
void MessageOrder::keep_members(const topology::ClusterMap& map, uint64_t now_us) {
  std::erase_if(peers_, [&](const auto& each) {
    const Peer& peer = each.second;
    return each.first != self_ && map.find(each.first) == nullptr && peer.held.empty() &&
           now_us > std::max(peer.known_us, peer.partial_us) + 2 * kWaitUs;
  });
}

// --- the clock ----------------------------------------------------------------------------------

void MessageOrder::learn(const Stamp& stamp, uint64_t now_us) {
  Peer& peer = peers_[stamp.node];
  if (stamp.node == self_ || stamp.number <= peer.known) return;
  peer.known = stamp.number;
  peer.known_us = now_us;
  peer.known_version = ++version_;
}

// This node's own entry is left out: on each link, its messages or their skip notice precede its
// later data frames.
std::vector<MessageOrder::Stamp> MessageOrder::clock(uint64_t version, uint64_t now_us) const {
  std::vector<Stamp> stamps;
  for (const auto& [node, peer] : peers_) {
    if (peer.known_version > version && now_us < peer.known_us + kWaitUs) {
      stamps.push_back({.node = node, .number = peer.known});
    }
  }
  return stamps;
}

bool MessageOrder::has_news_for(NodeNumber to) const {
  const auto found = peers_.find(to);
  return version_ > (found == peers_.end() ? 0 : found->second.told_version);
}

std::optional<Notification> MessageOrder::clock_for(NodeNumber to, uint64_t now_us) {
  std::vector<Stamp> news = clock(std::exchange(peers_[to].told_version, version_), now_us);
  std::erase_if(news, [to](const Stamp& stamp) { return stamp.node == to; });
  if (news.empty()) return std::nullopt;
  return Notification{
      .kind = Notification::Kind::message_clock, .subject = {}, .text = encode_fields(news)};
}

// --- messages -----------------------------------------------------------------------------------

bool MessageOrder::must_hold_own(const std::vector<Stamp>& after) const {
  return !peers_.at(self_).held.empty() || !are_delivered(after);
}

size_t MessageOrder::memory_to_publish(const MessageView& message, uint64_t now_us) const {
  const size_t parts = message.text.size() / kPartBytes + 1;
  const size_t copies = has_subscribers_ && must_hold_own(clock(0, now_us)) ? 2 : 1;
  return copies * (message.text.size() + parts * message.subject.size());
}

MessageOrder::Published MessageOrder::publish(const MessageView& message, uint64_t now_us) {
  Peer& own = peers_[self_];
  Header header{.stamp = {.node = self_, .number = ++own.arrived},
                .after = clock(0, now_us),
                .is_shard = message.kind == Notification::Kind::shard_message};
  Published published{.parts = {}, .is_held = must_hold_own(header.after)};
  do {
    const std::string_view part = message.text.substr(header.offset, kPartBytes);
    header.is_last = header.offset + part.size() == message.text.size();
    std::string text = encode_fields(header);
    append_fields(text, part);
    published.parts.push_back({.kind = Notification::Kind::ordered_message,
                               .subject = std::string(message.subject),
                               .text = std::move(text)});
    header.offset += part.size();
    if (!header.is_last) breathe_in_copy();
  } while (!header.is_last);
  if (published.is_held && has_subscribers_) {
    hold(self_, {.message = {.kind = message.kind,
                             .subject = std::string(message.subject),
                             .text = std::string(message.text)},
                 .number = header.stamp.number,
                 .after = std::move(header.after),
                 .since_us = now_us});
  }
  return published;
}

std::optional<MessageOrder::Origin> MessageOrder::origin_of(const Notification& part) {
  if (part.kind != Notification::Kind::ordered_message) return std::nullopt;
  FieldReader reader(part.text);
  Stamp stamp;  // the first field of the Header
  if (!reader.get(stamp)) return std::nullopt;
  return Origin{.node = stamp.node,
                .boot = static_cast<uint32_t>(stamp.number >> kMessageBitsPerBoot),
                .number = stamp.number};
}

void MessageOrder::set_skipped(NodeNumber to, bool is_skipped) {
  if (is_skipped) {
    skipped_.insert(to);
  } else {
    skipped_.erase(to);
  }
}

std::optional<Notification> MessageOrder::take_skip_notice(NodeNumber to) {
  if (skipped_.erase(to) == 0) return std::nullopt;
  return Notification{.kind = Notification::Kind::messages_skipped,
                      .subject = {},
                      .text = encode_fields(Stamp{.node = self_, .number = peers_[self_].arrived})};
}

bool MessageOrder::take(const Notification& notification, uint64_t now_us) {
  if (notification.kind == Notification::Kind::ordered_message) {
    take_message(notification, now_us);
    return true;
  }
  if (notification.kind == Notification::Kind::messages_skipped) {
    const auto stamp = decode_fields<Stamp>(notification.text);
    if (!stamp || stamp->node == self_) return true;
    learn(*stamp, now_us);
    uint64_t& arrived = peers_[stamp->node].arrived;
    arrived = std::max(arrived, stamp->number);
    return true;
  }
  if (notification.kind != Notification::Kind::message_clock) return false;
  if (const auto stamps = decode_fields<std::vector<Stamp>>(notification.text)) {
    for (const Stamp& stamp : *stamps) learn(stamp, now_us);
  }
  return true;
}

bool MessageOrder::append_part(std::string& text, std::string_view part) const {
  if (text.size() + part.size() > text.capacity()) {
    // The string doubles, and its old buffer is freed before the new one fills.
    if (take_memory_ && !take_memory_(text.capacity() + part.size())) return false;
  }
  text.append(part);
  return true;
}

void MessageOrder::take_message(const Notification& part, uint64_t now_us) {
  FieldReader reader(part.text);
  Header header;
  std::string text;
  if (!reader.get(header) || !reader.get(text) || header.stamp.node == self_) return;
  Peer& publisher = peers_[header.stamp.node];
  using Kind = Notification::Kind;
  Kind kind = header.is_shard ? Kind::shard_message : Kind::message;
  std::string earlier = std::exchange(publisher.partial, {});
  if (header.offset > 0) {
    if (publisher.partial_number != header.stamp.number || earlier.size() != header.offset) return;
    if (append_part(earlier, text)) {
      text = std::move(earlier);
    } else {
      kind = Kind::messages_lost;
      text.clear();
      header.is_last = true;
    }
  }
  if (!header.is_last) {
    publisher.partial_number = header.stamp.number;
    publisher.partial = std::move(text);
    publisher.partial_us = now_us;
    return;
  }
  learn(header.stamp, now_us);
  for (const Stamp& stamp : header.after) learn(stamp, now_us);
  publisher.arrived = std::max(publisher.arrived, header.stamp.number);
  hold(header.stamp.node,
       {.message = {.kind = kind, .subject = part.subject, .text = std::move(text)},
        .number = header.stamp.number,
        .after = std::move(header.after),
        .since_us = now_us});
}

void MessageOrder::drop_incomplete(uint64_t now_us) {
  for (auto& [node, peer] : peers_) {
    if (now_us >= peer.partial_us + kPartWaitUs) std::string().swap(peer.partial);
  }
}

size_t MessageOrder::bytes() const {
  size_t total = held_bytes_;
  for (const auto& [node, peer] : peers_) total += peer.partial.size();
  return total;
}

// --- delivery -----------------------------------------------------------------------------------

void MessageOrder::hold(NodeNumber publisher, Held held) {
  if (!has_subscribers_) return;
  held_bytes_ += held.bytes();
  peers_[publisher].held.push_back(std::move(held));
}

bool MessageOrder::are_delivered(const std::vector<Stamp>& stamps) const {
  return std::ranges::all_of(stamps, [this](const Stamp& stamp) {
    const auto found = peers_.find(stamp.node);
    if (found == peers_.end()) return true;
    const Peer& publisher = found->second;
    return publisher.arrived >= stamp.number &&
           (publisher.held.empty() || publisher.held.front().number > stamp.number);
  });
}

void MessageOrder::deliver_first(Peer& publisher, std::vector<Notification>& out) {
  held_bytes_ -= publisher.held.front().bytes();
  out.push_back(std::move(publisher.held.front().message));
  publisher.held.pop_front();
}

bool MessageOrder::give_up(uint64_t now_us, std::vector<Notification>& out) {
  Peer* overdue = nullptr;
  for (auto& [node, peer] : peers_) {
    if (peer.held.empty()) continue;
    const Held& first = peer.held.front();
    if (now_us < first.since_us + kWaitUs && held_bytes_ <= kHeldBytesMax) continue;
    overdue = &peer;
    bool has_lost_one = false;
    for (const Stamp& stamp : first.after) {
      uint64_t& arrived = peers_[stamp.node].arrived;
      if (stamp.node == self_ || arrived >= stamp.number) continue;
      arrived = stamp.number;
      has_lost_one = true;
    }
    if (has_lost_one) return true;
  }
  // It waits only for messages that are held themselves.
  if (overdue != nullptr) deliver_first(*overdue, out);
  return overdue != nullptr;
}

void MessageOrder::release(uint64_t now_us, std::vector<Notification>& out) {
  while (has_held()) {
    const size_t before = out.size();
    for (auto& [node, peer] : peers_) {
      while (!peer.held.empty() && are_delivered(peer.held.front().after)) deliver_first(peer, out);
    }
    if (out.size() == before && !give_up(now_us, out)) return;
  }
}

}  // namespace quoris::member

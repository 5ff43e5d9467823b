#include "cluster/member/routes.h"

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "base/field_codec.h"
#include "cluster/bus/channel_messages.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::member {

namespace {

// The prefix that marks a `report` notification as a relayed message. A real report begins with a
// number, and these bytes encode none (base/field_codec.h).
constexpr std::string_view kMark{"\x80\x00", 2};

// How many candidate relays are probed at a time. Probing more finds a route sooner when few
// members can relay, but costs more messages.
constexpr size_t kAskedAtOnce = 3;

// A route's generation number has the boot number in its high bits, so it grows across restarts.
constexpr unsigned kGenerationsPerBoot = 32;

}  // namespace

// --- links --------------------------------------------------------------------------------------

void Routes::on_link(NodeNumber member, bool is_up) {
  if (is_up) {
    linked_.insert(member);
    routes_.erase(member);
    std::erase_if(route_changes_, [member](const auto& news) { return news.first == member; });
    return;
  }
  linked_.erase(member);
  for (auto& [to, route] : routes_) {
    if (route.is_up && route.relay == member) close(to, route);
  }
}

void Routes::close(NodeNumber to, Route& route) {
  if (std::exchange(route.is_up, false)) route_changes_.emplace_back(to, false);
}

void Routes::begin_generation(NodeNumber to, Route& route) {
  route = {.is_up = true,
           .relay = route.relay,
           .asked = route.asked,
           .generation = uint64_t{raw(self_.boot)} << kGenerationsPerBoot | ++last_generation_,
           .bytes_on_way = {},
           .probed_us = now_us_,
           .heard_us = now_us_};
  route_changes_.emplace_back(to, true);
}

void Routes::tick(uint64_t now_us) {
  now_us_ = now_us;
  topology::keep_members(incoming_, map_);
  std::erase_if(routes_, [this](const auto& each) {
    const topology::Member* const member = map_.find(each.first);
    const bool is_gone = member == nullptr || member->state == topology::MemberState::down;
    if (is_gone && each.second.is_up) route_changes_.emplace_back(each.first, false);
    return is_gone;
  });
  for (const topology::Member& member : map_.members) {
    const NodeNumber to = member.number;
    if (to == self_.number || member.state == topology::MemberState::down) continue;
    if (linked_.contains(to)) continue;
    Route& route = routes_[to];
    if (route.is_up && now_us > route.heard_us + timing().route_timeout_us) close(to, route);
    if (now_us < route.probed_us + timing().route_probe_interval_us) continue;
    if (route.is_up) {
      probe(to, route);
    } else {
      search(to, route);
    }
  }
}

// Probes the directly linked members, round robin, for one that can relay to `to`.
void Routes::search(NodeNumber to, Route& route) {
  route.probed_us = now_us_;
  for (size_t left = std::min(kAskedAtOnce, linked_.size()); left > 0; --left) {
    auto next = linked_.upper_bound(route.asked);
    if (next == linked_.end()) next = linked_.begin();
    route.asked = *next;
    static_cast<void>(post(*next, to, Probe{}));
  }
}

void Routes::probe(NodeNumber to, Route& route) {
  route.probed_us = now_us_;
  route.probed_bytes = route.on_way;
  static_cast<void>(
      post(route.relay, to, Probe{.generation = route.generation, .sent = route.sent}));
}

// --- sending ------------------------------------------------------------------------------------

bool Routes::post(NodeNumber by, NodeNumber to, const Payload& payload) {
  Notification notification{.kind = Notification::Kind::report,
                            .subject = encode_fields(Address{.from = self_.number, .to = to}),
                            .text = std::string(kMark)};
  append_fields(notification.text, payload);
  return send_(by, notification);
}

bool Routes::has(NodeNumber to) const {
  const auto route = routes_.find(to);
  return route != routes_.end() && route->second.is_up;
}

std::vector<std::pair<NodeNumber, NodeNumber>> Routes::all() const {
  std::vector<std::pair<NodeNumber, NodeNumber>> found;
  for (const auto& [to, route] : routes_) {
    if (route.is_up) found.emplace_back(to, route.relay);
  }
  return found;
}

bool Routes::send(NodeNumber to, const data::Frame& frame) {
  QUORIS_ASSERT(has(to));
  Route& route = routes_.at(to);
  if (route.on_way > kWindowBytes) return false;
  const RelayedFrame relayed{.generation = route.generation,
                             .number = route.sent + 1,
                             .speaks = bus::kProtocolVersions.max,
                             .frame = frame};
  if (!post(route.relay, to, relayed)) return false;
  ++route.sent;
  route.bytes_on_way.push_back(frame.parts.size());
  route.on_way += frame.parts.size();
  if (route.on_way > route.probed_bytes + kWindowBytes / 4) probe(to, route);
  return true;
}

void Routes::notify(NodeNumber to, const Notification& notification) {
  if (has(to)) static_cast<void>(post(routes_.at(to).relay, to, notification));
}

// --- receiving -----------------------------------------------------------------------------------

bool Routes::take(NodeNumber from, const Notification& notification) {
  if (notification.kind != Notification::Kind::report || !notification.text.starts_with(kMark))
    return false;
  const auto address = decode_fields<Address>(notification.subject);
  if (!address || map_.find(address->from) == nullptr || address->from == self_.number) return true;
  if (address->to != self_.number) {
    // Relay only from the original sender and only over a direct link: one hop at most.
    const bool is_on_way = address->from == from && linked_.contains(address->to);
    if (is_on_way) static_cast<void>(send_(address->to, notification));
    return true;
  }
  auto payload = decode_fields<Payload>(std::string_view(notification.text).substr(kMark.size()));
  if (!payload) return true;
  if (const auto* probe = std::get_if<Probe>(&*payload)) {
    on_probe(address->from, *probe, from);
  } else if (const auto* echo = std::get_if<Echo>(&*payload)) {
    on_echo(address->from, *echo, from);
  } else if (auto* relayed = std::get_if<RelayedFrame>(&*payload)) {
    on_relayed_frame(address->from, std::move(*relayed));
  } else {
    notifications_.push_back(std::get<Notification>(std::move(*payload)));
  }
  return true;
}

void Routes::on_probe(NodeNumber from, const Probe& probe, NodeNumber by) {
  const Incoming& known = incoming_[from];
  const uint64_t received = known.generation == probe.generation ? known.received : 0;
  static_cast<void>(post(
      by, from, Echo{.generation = probe.generation, .sent = probe.sent, .received = received}));
}

void Routes::on_echo(NodeNumber from, const Echo& echo, NodeNumber by) {
  const auto known = routes_.find(from);
  if (known == routes_.end()) return;
  Route& route = known->second;
  if (!route.is_up) {
    // The route has no relay yet: choose the first member through which a probe is answered.
    if (echo.generation != 0 || !linked_.contains(by)) return;
    route.relay = by;
    return begin_generation(from, route);
  }
  if (echo.generation != route.generation || echo.sent > route.sent) return;
  route.heard_us = now_us_;
  if (echo.received < echo.sent) return begin_generation(from, route);
  while (route.arrived < echo.sent) {
    route.on_way -= route.bytes_on_way.front();
    route.bytes_on_way.pop_front();
    ++route.arrived;
  }
  route.probed_bytes = std::min(route.probed_bytes, route.on_way);
}

// Accepts only the next frame in sequence. After a loss, frames are ignored until the route resets.
void Routes::on_relayed_frame(NodeNumber from, RelayedFrame relayed) {
  Incoming& known = incoming_[from];
  if (relayed.generation > known.generation) known = {.generation = relayed.generation};
  if (relayed.generation != known.generation || relayed.number != known.received + 1) return;
  ++known.received;
  arrived_.push_back({.from = from, .frame = std::move(relayed.frame)});
}

}  // namespace quoris::member

#include "cluster/control/health/map_shortcut.h"

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/bus/channel.h"
#include "cluster/control/health/health_judge.h"
#include "cluster/control/health/health_messages.h"

namespace quoris::control {

namespace {

// Lower: noise causes needless copies. Higher: requests wait longer for a late map.
constexpr uint64_t kShortcutRoundTripMinUs = 20'000;

// The direct round trip must be this many times that of both legs together.
constexpr uint64_t kShortcutGain = 2;

NodeNumber choose_shortcut(const HealthReports& reports, NodeNumber from, NodeNumber to) {
  const auto own = reports.find(from);
  if (own == reports.end()) return topology::kNoNode;
  const uint64_t direct_us = own->second.link_to(to).round_trip_us;
  if (direct_us < kShortcutRoundTripMinUs) return topology::kNoNode;
  const NodeNumber via = choose_relay(reports, from, to);
  if (via == topology::kNoNode) return via;
  const uint64_t relayed_us =
      uint64_t{own->second.link_to(via).round_trip_us} + reports.at(via).link_to(to).round_trip_us;
  return kShortcutGain * relayed_us <= direct_us ? via : topology::kNoNode;
}

}  // namespace

void send_by_shortcut(const Context& context, bus::Links& links, const HealthReports& reports,
                      const membership::Gossip& gossip, NodeNumber to, const raft::Append& append) {
  const membership::Member* const seen = gossip.find(to);
  if (seen == nullptr || context.health.of(to).relays_control() ||
      QUORIS_PLANTED("health: the map waits for a slow link") ||
      QUORIS_PLANTED("health: the map is not relayed")) {
    return;
  }
  const NodeNumber via = choose_shortcut(reports, context.self.number, to);
  if (via == topology::kNoNode) return;
  QUORIS_REACHED("control: the map is sent around a slow link");
  const Relayed relayed{.from = context.self.number,
                        .from_boot = context.self.file.boot,
                        .to = to,
                        .to_boot = seen->standing.boot,
                        .message = encode_fields(RelayedMessage(append))};
  static_cast<void>(bus::Channel<HealthMessages>(links).send(via, relayed));
}

}  // namespace quoris::control

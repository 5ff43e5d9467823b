// HealthReport: what one node has measured of its data links and of its own load.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/conditions/reported.h"
#include "base/fields.h"
#include "base/ids.h"
#include "cluster/topology/room_report.h"

namespace quoris::control {

// The round trip that is reported for a link that is closed or delivers nothing.
inline constexpr uint32_t kUnreachableUs = 60'000'000;

// The round trip that is reported for an open link on which nothing at all makes progress.
inline constexpr uint32_t kStuckUs = kUnreachableUs + 1;

// The round trip that a primary reports for a replica that holds back a faster majority.
inline constexpr uint32_t kBottleneckRoundTripUs = kUnreachableUs - 1;

struct LinkReport {
  NodeNumber peer{0};
  uint32_t round_trip_us = 0;    // a third of the recent probes took at least this long
  bool is_unresponsive = false;  // the link is closed, or the latest probes are unanswered

  static constexpr FieldList<&LinkReport::peer, &LinkReport::round_trip_us,
                             &LinkReport::is_unresponsive>
      kFields{};
};

struct HealthReport {
  std::vector<LinkReport> links{};  // by peer. Fast links are left out.
  uint16_t cpu_permille = 0;        // the event loop's use of one core
  bool is_lagging = false;          // the event loop runs its timers late
  bool is_busy = false;             // long commands have blocked the event loop recently
  uint32_t sync_us = 0;             // how long the last fsync of the log took; 0: none was recent
  bool awaits_syncs = false;        // replies wait for each fsync
  // The nodes that report no progress on most of their own data links: the author, and the nodes
  // that have told the author so. Such a node's control link to the leader may be blocked too.
  std::vector<NodeNumber> stuck_nodes{};
  std::vector<ReportedCondition> conditions{};  // the author's own
  std::optional<topology::RoomReport> room{};   // none while the author is loading

  [[nodiscard]] bool lists_as_stuck(NodeNumber node) const {
    return std::ranges::find(stuck_nodes, node) != stuck_nodes.end();
  }

  [[nodiscard]] LinkReport link_to(NodeNumber peer) const {
    const auto found = std::ranges::lower_bound(links, peer, {}, &LinkReport::peer);
    return found != links.end() && found->peer == peer ? *found : LinkReport{.peer = peer};
  }

  static constexpr FieldList<
      &HealthReport::links, &HealthReport::cpu_permille, &HealthReport::is_lagging,
      &HealthReport::is_busy, &HealthReport::sync_us, &HealthReport::awaits_syncs,
      &HealthReport::stuck_nodes, &HealthReport::conditions, &HealthReport::room>
      kFields{};
};

// The recent reports, by author.
using HealthReports = std::map<NodeNumber, HealthReport>;

}  // namespace quoris::control

#include "server/stats/event_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "base/assert.h"

namespace quoris::server {
namespace {

struct EventRow {
  EventKind kind;
  std::string_view name;
  std::string_view severity;
  std::string_view text;  // {0}: the node, {1}: the count, {2}: the plural ending of the count
};

constexpr auto kEventRows = std::to_array<EventRow>({
    {EventKind::started, "started", "info", "{0} started."},
    {EventKind::node_joined, "node_joined", "info", "{0} joined the cluster."},
    {EventKind::node_suspect, "node_suspect", "warning", "{0} is not responding."},
    {EventKind::node_down, "node_down", "error", "{0} is down."},
    {EventKind::node_stale, "node_stale", "warning", "{0} is out of service."},
    {EventKind::node_restarted, "node_restarted", "info", "{0} restarted."},
    {EventKind::node_up, "node_up", "info", "{0} is up."},
    {EventKind::node_leaving, "node_leaving", "info", "{0} is leaving the cluster."},
    {EventKind::node_left, "node_left", "info", "{0} left the cluster."},
    {EventKind::leader_elected, "leader_elected", "info", "{0} became the Raft leader."},
    {EventKind::majority_lost, "majority_lost", "error", "{0} lost contact with the majority."},
    {EventKind::majority_regained, "majority_regained", "info", "{0} reaches a majority again."},
    {EventKind::failover, "failover", "warning",
     "Failover: {1} partition{2} of {0} got a new primary."},
    {EventKind::handover, "handover", "info", "Planned handover of {1} partition{2} from {0}."},
    {EventKind::primary_changed, "primary_changed", "info", "{0} became the primary."},
    {EventKind::replica_added, "replica_added", "info", "{0} became a replica."},
    {EventKind::replica_removed, "replica_removed", "info", "{0} became a spare."},
    {EventKind::node_vacated, "node_vacated", "warning",
     "Healing: other nodes take the place of {0}."},
    {EventKind::node_replaced, "node_replaced", "info",
     "Healing: all replicas of {0} have been replaced."},
    {EventKind::standby_started, "standby_started", "warning",
     "This site is now a standby of {0}."},
    {EventKind::standby_ended, "standby_ended", "warning",
     "This site is no longer a standby of {0}."},
    {EventKind::follower_connected, "follower_connected", "info", "The follower {0} connected."},
    {EventKind::follower_disconnected, "follower_disconnected", "warning",
     "The follower {0} disconnected."},
    {EventKind::full_sync_served, "full_sync_served", "info",
     "{0} began {1} full sync{2} for followers."},
    {EventKind::full_sync_received, "full_sync_received", "info",
     "{0} began {1} full sync{2} from the source."},
    {EventKind::rebalancing_started, "rebalancing_started", "info", "Rebalancing started."},
    {EventKind::rebalancing_paused, "rebalancing_paused", "warning", "Rebalancing was paused."},
    {EventKind::rebalancing_resumed, "rebalancing_resumed", "info", "Rebalancing was resumed."},
    {EventKind::rebalancing_ended, "rebalancing_ended", "info",
     "Rebalancing ended after {1} partition move{2}."},
    {EventKind::split_started, "split_started", "info", "The split into partitions started."},
    {EventKind::split_abandoned, "split_abandoned", "warning",
     "The split was abandoned: see the log."},
    {EventKind::split_ended, "split_ended", "info", "The data was split into {1} partition{2}."},
    {EventKind::resync, "resync", "info", "A resync sent {1} key{2} to {0}."},
    {EventKind::repair, "repair", "warning", "Repaired {1} replica{2} on {0}."},
    {EventKind::conflict, "conflict", "warning",
     "{1} write{2} lost a conflict on {0}: see CONFLICTS."},
    {EventKind::possible_loss, "possible_loss", "error",
     "{0} took over {1} partition{2} that may have lost acknowledged writes."},
    {EventKind::log_failed, "log_failed", "error", "{0} can't write its append-only log."},
    {EventKind::log_recovered, "log_recovered", "info", "{0} writes its append-only log again."},
});

const EventRow& event_row(EventKind kind) {
  const EventRow& row = kEventRows.at(static_cast<size_t>(kind));
  QUORIS_ASSERT(row.kind == kind);
  return row;
}

}  // namespace

void EventLog::add(NodeEvent event) {
  ++revision_;
  event.last_ms = event.time_ms;
  const auto earlier = std::ranges::find_if(events_, [&event](const NodeEvent& other) {
    return other.kind == event.kind && other.node == event.node &&
           std::abs(event.time_ms - other.last_ms) <= kMergeMs;
  });
  if (earlier != events_.end() && event.count > 0 && event.kind != EventKind::rebalancing_ended) {
    earlier->count += event.count;
    earlier->last_ms = event.time_ms;
    return;
  }
  if (events_.size() == kEventsMax) events_.pop_front();
  events_.push_back(std::move(event));
}

void EventLog::write(JsonWriter& out) const {
  out.begin_array();
  for (const NodeEvent& event : events_) {
    const EventRow& row = event_row(event.kind);
    out.begin_object();
    out.number("time_ms", event.time_ms);
    out.text("kind", row.name);
    out.text("severity", row.severity);
    if (!event.node.empty()) out.text("node", event.node);
    if (event.count > 0) out.number("count", event.count);
    if (event.is_late) out.boolean("late", true);
    out.text("text", describe(event));
    out.end_object();
  }
  out.end_array();
}

std::string describe(const NodeEvent& event) {
  return fmt::format(fmt::runtime(event_row(event.kind).text), event.node, event.count,
                     event.count == 1 ? "" : "s");
}

}  // namespace quoris::server

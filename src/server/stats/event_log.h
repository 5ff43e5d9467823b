// EventLog: the latest things that happened to a node and its cluster, for STATUS HISTORY.
//
// Invariants: at most kEventsMax events, in the order of add(). Counted events that follow each
// other closely are merged, so a failover or a long resync is one event. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "base/json_writer.h"

namespace quoris::server {

// Each has a row in event_log.cc.
enum class EventKind : uint8_t {
  started,
  node_joined,
  node_suspect,
  node_down,
  node_stale,
  node_restarted,
  node_up,
  node_leaving,
  node_left,
  leader_elected,
  majority_lost,
  majority_regained,
  failover,
  handover,
  primary_changed,
  replica_added,
  replica_removed,
  node_vacated,
  node_replaced,
  standby_started,
  standby_ended,
  follower_connected,
  follower_disconnected,
  full_sync_served,
  full_sync_received,
  rebalancing_started,
  rebalancing_paused,
  rebalancing_resumed,
  rebalancing_ended,
  split_started,
  split_abandoned,
  split_ended,
  resync,
  repair,
  conflict,
  possible_loss,
  log_failed,
  log_recovered,
};

struct NodeEvent {
  int64_t time_ms = 0;  // when this node noticed it; of a merged event, the first time
  EventKind kind = EventKind::started;
  std::string node{};   // the node or address it is about; empty: the whole cluster
  uint64_t count = 0;   // partitions, replicas, keys or writes; 0: the kind counts nothing
  int64_t last_ms = 0;  // when the count last grew; set by EventLog
  // This node was cut off, and learned of the event on reconnecting. It happened before `time_ms`.
  bool is_late = false;
};

class EventLog {
 public:
  static constexpr size_t kEventsMax = 200;
  static constexpr int64_t kMergeMs = 10'000;

  void add(NodeEvent event);

  [[nodiscard]] const std::deque<NodeEvent>& events() const { return events_; }

  // Grows with each add(), also with one that was merged.
  [[nodiscard]] uint64_t revision() const { return revision_; }

  // Writes an array of the events.
  void write(JsonWriter& out) const;

 private:
  std::deque<NodeEvent> events_;
  uint64_t revision_ = 0;
};

// The event as a sentence.
[[nodiscard]] std::string describe(const NodeEvent& event);

}  // namespace quoris::server

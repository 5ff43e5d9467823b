// ClusterMonitor: MONITOR CLUSTER, which shows the commands of all nodes.
//
// A node with such a monitor subscribes to the other members, and renews that periodically, which
// also reaches those that restart or join. They send it one notification for each command.
// A monitor never slows a client down: lines are dropped while their link has a long queue. Lines
// are numbered, so the monitor is told how many are missing.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/table_sizes.h"
#include "cluster/member/member.h"
#include "cluster/member/notification.h"
#include "server/connection/monitor_line.h"
#include "server/exec/node_context.h"

namespace quoris::server {

struct NodeView;

class ClusterMonitor {
 public:
  // `node` and `cluster` must outlive this object.
  ClusterMonitor(NodeView& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // --- on the monitor's node
  // Makes the session a monitor of all nodes. It gets OK once they send their commands.
  void start(ContextOf<NodeView> context);
  void on_line(const member::Notification& line);

  // --- on the nodes that are monitored
  void on_subscription(const member::Notification& question);
  // Ends the subscriptions that were not renewed in time.
  void drop_expired();

  void report_tables(TableSizes& tables) const {
    tables.add("remote_monitors", subscribers_.size());
  }

 private:
  struct Source {
    uint64_t next_line = 0;
    bool is_silent = false;
  };

  struct Subscriber {
    uint64_t subscription = 0;
    uint64_t next_line = 0;
    uint64_t until_ns = 0;
  };

  // Sends the current subscription to all members, and calls `then` after their answers.
  void subscribe(std::function<void()> then);
  void schedule_renewal();
  void on_answers(const std::vector<std::string>& answers);
  // Reports the lines of `member` before number `line` that have not arrived.
  void skip_to(NodeNumber member, uint64_t line);
  void report(NodeNumber member, std::string_view text);

  void publish(const MonitorLine& line);

  NodeView& node_;
  member::Member& cluster_;
  uint64_t subscription_ = 0;  // identifies this node's subscription; 0 if it has none
  std::map<NodeNumber, Source> sources_;
  std::map<NodeNumber, Subscriber> subscribers_;
};

}  // namespace quoris::server

// MasterHandover: delays the news of a new client master until the former one has dismissed its
// clients (connection/dismissal.h).
//
// At +switch-master, or when a load balancer sees the new role, clients drop their connections and
// resend what is unanswered. So every node polls the former master, and meanwhile shows the former
// roles and holds queries for the master. The former master also holds its new connections.
//
// Limits: the delay is at most 500 ms, unless the former master reports commands that it has yet to
// answer. A former master that is dead or in trouble delays nothing.
#pragma once

#include <cstdint>
#include <string>

#include "base/env.h"
#include "base/ids.h"
#include "cluster/member/notification.h"
#include "server/connection/dismissal.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct SentinelParts;

// Dismisses the applications that came to this node as their master. Other connections are closed
// only if they send a data command. REQUIRES: the node serves shared data.
void dismiss_master_clients(SentinelParts& node);

class MasterHandover {
 public:
  // `node` and `cluster` must outlive this object.
  MasterHandover(SentinelParts& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Returns the member that is shown as the master. REQUIRES: the map is founded.
  [[nodiscard]] NodeNumber master();

  // Returns true while the map has a new master that is not shown yet.
  [[nodiscard]] bool is_pending();

  // Shows the map's master from now on.
  void finish();

  // Answers another node's poll.
  void answer(const member::Notification& question);

 private:
  struct Wait {
    NodeNumber former{0};
    LogIndex version{0};  // of the map in which it was no longer the master
    uint64_t began_ns = 0;
    uint64_t deadline_ns = 0;
  };

  // Acts on the changes of the map. Each query calls it, because the map changes between turns.
  void update();
  [[nodiscard]] bool is_healthy(NodeNumber node) const;
  [[nodiscard]] bool has_listeners() const;
  void dismiss_clients();
  void begin_wait(NodeNumber former);
  void poll();
  void on_progress(LogIndex version, Dismissal::Progress progress);
  [[nodiscard]] Dismissal::Progress own_progress(LogIndex version);

  SentinelParts& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  NodeNumber master_{0};  // as of `seen_`
  Wait wait_;             // `former` is 0 unless a handover is pending
  TimerId poll_timer_{0};
  TimerId hold_timer_{0};
  std::string drill_;           // the last drill that named this process
  bool is_drill_due_ = false;   // that drill has not been carried out yet
  bool has_dismissed_ = false;  // since this node was last the master
};

}  // namespace quoris::server

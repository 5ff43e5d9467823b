// The barrier: waits until every member that is up has put this node's cluster map in force.
//
// It polls the members, because queries and answers may be lost. A member that is down is not
// waited for: it gets the map before it gets a lease.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/units.h"
#include "cluster/member/notification.h"
#include "server/exec/node_context.h"
#include "view/map_changes.h"

namespace quoris::server {

class SharedData;
struct NodeView;

struct Barrier {
  // Also waits until each member is paused, and has no write in flight, no hint to deliver and no
  // transaction to apply.
  bool drains_writes = false;
  // The settings of CLUSTER CONFIG about which members report failures. With kUsersSetting among
  // them, each member also writes the map to disk.
  std::vector<std::string> settings{};
  // If set, ends the wait with success as soon as it returns true.
  std::function<bool()> is_obsolete{};
  // The default is long enough for a frozen member to be declared down, and for its writes to be
  // retried elsewhere.
  uint64_t timeout_ns = 10 * kNsPerSecond;
  // Receives what went wrong on which members, or an empty string. Called in a later turn.
  std::function<void(const std::string& problem)> done;
};

// REQUIRES: this node is a member.
void await_barrier(NodeView& node, Barrier barrier);

// Returns a sequel for change_map() that waits briefly until the other members have the change, so
// that the client's next connection finds it on any node. It never fails.
[[nodiscard]] std::function<void(const ChangeDone&)> await_members(ContextOf<NodeView> context);

// Returns a sequel for change_map() that waits until the other members have the changed users on
// disk, so that no power cut brings a revoked login back. It fails if a member that is up or
// reachable does not confirm that.
[[nodiscard]] std::function<void(const ChangeDone&)> await_revocation(ContextOf<NodeView> context);

// How far this node has put the cluster map in force.
struct AppliedMap {
  LogIndex version{0};
  // Returns why a setting could not be applied, or an empty string.
  std::function<std::string(const std::string& name)> failure;
};

// Before `shared` has begun, it answers only about users.
void answer_barrier(NodeView& node, SharedData& shared, const member::Notification& question,
                    const AppliedMap& applied);

}  // namespace quoris::server

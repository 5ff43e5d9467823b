// MasterSwitches: publishes +switch-master to this node's subscribers (clients of Redis Sentinel)
// when the client master changes, and passes that role on when this node stops.
//
// Where each node names itself as master (cluster_view.h), the loss of any other member is
// announced as a switch to this node.
#pragma once

#include <map>
#include <string>

#include "base/ids.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct Modules;

class MasterSwitches {
 public:
  // `node` and `cluster` must outlive this object.
  MasterSwitches(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Publishes the master switches that have happened since the last call.
  void refresh();

  // Called when shutdown begins. If this node is the client master it proposes a successor, so that
  // clients are directed there by the time this node disconnects them.
  void resign();

  // Called just before exit. If clients see this node as a master, announces a switch to another.
  void announce_exit();

 private:
  void announce_master();
  void announce_lost_members();
  // Returns another member that is up and healthy, or null if there is none.
  [[nodiscard]] const topology::Member* successor() const;
  void publish_switch(const std::string& from, const std::string& to);

  Modules& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::map<NodeNumber, std::string> living_;  // host and port of live members, as of `seen_`
  std::string master_;                        // host and port of the last known client master
};

}  // namespace quoris::server

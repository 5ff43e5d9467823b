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
  // Both outlive this.
  MasterSwitches(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Announces the switches since the last call.
  void look();

  // This node begins to stop. If it is the client master it proposes a successor, so that clients
  // are sent there by the time that this node disconnects them.
  void resign();

  // This node is about to end.
  void tell_of_end();

 private:
  void announce_master();
  void announce_lost_members();
  // Null if no other member is up and well.
  [[nodiscard]] const topology::Member* successor() const;
  void tell(const std::string& from, const std::string& to);

  Modules& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::map<NodeNumber, std::string> living_;  // by that map: host and port
  std::string master_;                        // host and port of the last known client master
};

}  // namespace quoris::server

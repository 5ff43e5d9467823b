// MasterSwitches: publishes +switch-master to this node's subscribers (clients of Redis Sentinel)
// when the client master changes, and passes that role on when this node stops.
//
// Where each node names itself as master (cluster_view.h), the loss of any other member is
// announced as a switch to this node. A standby announces only its source.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "cluster/topology/cluster_map.h"
#include "sentinel/sentinel_view.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct SentinelParts;

class MasterSwitches {
 public:
  // `node` and `cluster` must outlive this object.
  MasterSwitches(SentinelParts& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Publishes the master switches that have happened since the last call.
  void refresh();

  // Called when shutdown begins. If this node is the client master it proposes a successor, so that
  // clients are directed there by the time this node disconnects them.
  void resign();

  // Called just before exit. If clients see this node as a master, announces a switch to another.
  void announce_exit();

 private:
  // "host port" for each SentinelChannel. They differ if only `sentinel-port` uses TLS.
  using Address = std::array<std::string, 2>;

  [[nodiscard]] Address address_of(const topology::Member& member) const;
  [[nodiscard]] Address current_master() const;
  void announce_master();
  void announce_members();
  // Returns another member that is up and healthy, or null if there is none.
  [[nodiscard]] const topology::Member* successor() const;
  void publish_switch(const Address& from, const Address& to);
  void publish_replica(SentinelChannel channel, std::string_view event, const Address& replica,
                       const Address& master);
  void publish(SentinelChannel channel, std::string_view event, std::string_view message);

  SentinelParts& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::map<NodeNumber, Address> living_;  // the live members, as of `seen_`
  std::set<NodeNumber> down_;             // the members that are down, as of `seen_`
  std::optional<Address> master_;         // the last known master
  bool was_standby_ = false;
};

}  // namespace quoris::server

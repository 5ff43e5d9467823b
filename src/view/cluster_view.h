// The cluster as commands see it: builds a ClusterView (cluster/member), also for a standalone
// node, and has helpers that several replies share.
//
// A view is built for one command and must not be kept: the map may change while a long command
// yields to the control link. Tests build views by hand.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/stream.h"
#include "cluster/member/status.h"
#include "cluster/topology/cluster_views.h"
#include "routing/client_address.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct NodeView;

using member::ClusterView;

// Returns this node's view. A standalone node appears as the only member and its own leader.
[[nodiscard]] ClusterView cluster_view(NodeView& node);

// Returns the view for a reply that tells `client` where to connect. A first node that listens on
// all interfaces knows only 127.0.0.1 as its address until another node contacts it, so it is shown
// at the address that the client connected to.
[[nodiscard]] ClusterView cluster_view_for(NodeView& node, const Session& client);
[[nodiscard]] ClusterView cluster_view_for(NodeView& node, const Stream& client);

// If this node has no cluster map, shows it at the address that `client` connected to.
void fill_own_address(const Stream& client, ClusterView& view);

// Returns the member shown on the usual port as the master of all slots. If any node answers for
// all keys there must be one master, or clients that query every master would count keys twice.
// Returns kNoNode if nodes answer only for their own keys; each of them is then a master.
[[nodiscard]] NodeNumber sole_master(NodeView& node);

// Returns false while a restarted node may still have an outdated map.
[[nodiscard]] bool has_current_map(const member::Member& cluster);

// Returns what this node knows about each member of the view, in map order.
[[nodiscard]] std::vector<member::MemberDetails> details_of_members(NodeView& node,
                                                                    const ClusterView& view);

// Returns the directory for the view's client. It refers to the view's map.
[[nodiscard]] topology::ClientDirectory directory_of(const ClusterView& view);

// Returns the view that a client on a slots port is shown. Members without such a port are left
// out, proxies replace them as primaries, and partitions have only the replicas offered for reads.
[[nodiscard]] ClusterView slots_port_view(const ClusterView& view);

// Returns the member's port of the kind that the view's client uses, or else its usual port.
[[nodiscard]] uint16_t told_port(const ClusterView& view, const topology::Member& member);

// Returns "host:port", or "[host]:port" for IPv6.
[[nodiscard]] std::string client_address(const topology::Member& member);

// Returns the address of the member's plain slots port, or else of that with TLS, or else "".
[[nodiscard]] std::string slots_address(const topology::ClusterMap& map,
                                        const topology::Member& member);

// Returns text such as "node1 10.0.0.1:7001", or only the number if the node is not a member.
[[nodiscard]] std::string name_and_address(const topology::ClusterMap& map, NodeNumber node);

// Returns true if `host` looks like an IPv4 or IPv6 address rather than a host name.
[[nodiscard]] bool is_ip_address(std::string_view host);

// Returns the slot ranges that each member is primary of, in map order.
[[nodiscard]] std::vector<std::vector<topology::SlotRange>> slots_by_member(
    const topology::ClusterMap& map);

}  // namespace quoris::server

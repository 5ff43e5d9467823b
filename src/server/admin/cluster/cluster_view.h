// The cluster as commands see it: cluster/member's ClusterView, also of a node that runs alone, and
// what several replies make of the map.
//
// A look at the moment, made for one command and not kept: while a long command breathes, the map
// may change under it. Tests make views by hand.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/stream.h"
#include "cluster/member/status.h"
#include "cluster/topology/cluster_views.h"
#include "server/routing/client_address.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct Modules;

using member::ClusterView;

// Of a node in a cluster, or of one that runs alone and leads itself.
[[nodiscard]] ClusterView cluster_view(Modules& node);

// The same for a client that is told where to go. Who founds a cluster and listens everywhere knows
// of no address but 127.0.0.1 until another node has met it: it is shown at the one by which the
// client has come.
[[nodiscard]] ClusterView cluster_view_for(Modules& node, const Stream& client);

// A node that has not been told its address is shown at the one where `client` has reached it.
void fill_own_address(const Stream& client, ClusterView& view);

// The member that clients are told is the master of all slots. Where any node answers for all keys
// there must be only one, or clients that ask every master would count each key several times.
// kNoNode if nodes answer for their own keys only: each of them is a master then.
[[nodiscard]] NodeNumber sole_master(Modules& node);

// False while a node that has restarted may still have an outdated map.
[[nodiscard]] bool has_current_map(const member::Member& cluster);

// What this node knows of each of the view's members, in their order.
[[nodiscard]] std::vector<member::MemberDetails> details_of_members(Modules& node,
                                                                    const ClusterView& view);

// The port that the view's client is told of a member.
[[nodiscard]] uint16_t told_port(const ClusterView& view, const topology::Member& member);

// "host:port", "[v6]:port".
[[nodiscard]] std::string client_address(const topology::Member& member);

// "node1 10.0.0.1:7001". The number alone: it is no member's any more.
[[nodiscard]] std::string name_and_address(const topology::ClusterMap& map, NodeNumber node);

// An address and no name: letters stand for digits of IPv6 only.
[[nodiscard]] bool is_ip_address(std::string_view host);

// The slots that each member is primary of, in the order of members.
[[nodiscard]] std::vector<std::vector<topology::SlotRange>> slots_by_member(
    const topology::ClusterMap& map);

}  // namespace quoris::server

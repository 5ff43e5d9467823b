#include "sentinel/client_role.h"

#include <algorithm>
#include <vector>

#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "sentinel/member_offsets.h"
#include "sentinel/parts.h"
#include "server/stats/info_writer.h"
#include "sites/followers/followers.h"
#include "sites/journal/journal_client.h"
#include "sites/replicaof/replicaof.h"
#include "view/cluster_view.h"

namespace quoris::server {
namespace {

bool has_sentinel_roles(SentinelParts& node, ClientPort port) {
  return node.runtime.values().sentinel_port != 0 && node.runtime.cluster() != nullptr &&
         node.runtime.client_mode(port) != ClusterClientMode::slots;
}

bool can_serve_clients(SentinelParts& node) {
  // A standalone node answers as Redis does, and a founder only delays its first commands.
  if (node.runtime.cluster() == nullptr || node.runtime.gate().has(GateReason::founding))
    return true;
  if (node.shared_data != nullptr && node.shared_data->isolation().is_isolated()) return false;
  return !node.sentinel_owner.is_unavailable();
}

// Not `slave`, which tools and scripts from before `site_role` take for a demoted site.
std::string_view writer_role(SentinelParts& node) {
  return can_serve_clients(node) ? "master" : "unavailable";
}

struct MasterLink {
  HostPort master{.host = "?", .port = 0};
  bool is_up = false;
};

MasterLink link_to_announced_master(SentinelParts& node) {
  const member::Member& cluster = *node.runtime.cluster();
  const NodeNumber number = sole_master(node);
  if (number == topology::kNoNode || number == cluster.number()) return {};
  const topology::Member& master = *cluster.map().find(number);
  return {.master = {.host = topology::client_host(master), .port = master.addresses.client_port},
          .is_up = master.state != topology::MemberState::down && can_serve_clients(node)};
}

struct MemberReplica : MemberOffset {
  const topology::Member* member = nullptr;  // points into the cluster's map
};

// Returns the members that this node lists as its replicas. A silent one stays until it is down.
std::vector<MemberReplica> member_replicas(SentinelParts& node, ClientPort port) {
  if (!has_sentinel_roles(node, port) || reports_replica_role(node, port)) return {};
  const member::Member& cluster = *node.runtime.cluster();
  MemberOffsets offsets = member_offsets(node);
  std::vector<MemberReplica> replicas;
  for (const topology::Member& one : cluster.map().members) {
    if (one.number == cluster.number() || one.state != topology::MemberState::up) continue;
    replicas.push_back({offsets[one.number], &one});
  }
  return replicas;
}

void write_member_link(SentinelParts& node, InfoWriter& out) {
  const MasterLink link = link_to_announced_master(node);
  const uint64_t offset = own_member_offset(node);
  out.add("master_host", link.master.host);
  out.add("master_port", link.master.port);
  const SourceStatus status{
      .phase = link.is_up ? SourceStatus::Phase::up : SourceStatus::Phase::down,
      .read_offset = offset,
      .applied_offset = offset,
      .silent_s = 0};
  status.write_info(out);
  out.add("slave_priority", 0);  // a Redis Sentinel must never promote a single member
  out.add("slave_read_only", 0);
  out.add("replica_announced", 1);
}

// Returns how many replicas WAIT can report: all of a partition's, or else a majority of them.
size_t waitable_replicas(SentinelParts& node) {
  const topology::ClusterMap& map = node.runtime.cluster()->map();
  bool are_all_in_sync = std::ranges::all_of(
      node.shared_data->replication().peer_progress(),
      [](const member::PeerProgress& peer) { return peer.in_sync == peer.replicas; });
  size_t replicas = topology::kReplicationFactorMax;
  for (const topology::Partition& partition : map.partitions) {
    replicas = std::min(replicas, partition.replicas.size());
    for (const NodeNumber number : partition.replicas) {
      if (map.find(number)->state == topology::MemberState::down) are_all_in_sync = false;
    }
  }
  return are_all_in_sync ? replicas - 1 : replicas / 2;
}

// Redisson sends WAIT for this many replicas behind each lock. WAIT counts no spare or follower.
size_t connected_slaves(SentinelParts& node, ClientPort port, size_t followers, size_t members) {
  if (!has_sentinel_roles(node, port) || node.shared_data == nullptr || node.replicaof.is_active())
    return followers + members;
  return std::min(members, waitable_replicas(node));
}

// Followers come first, so that their numbers don't depend on the node that is asked.
void write_slave_lines(SentinelParts& node, ClientPort port, InfoWriter& out) {
  const std::vector<FollowerStatus> followers = node.followers->list();
  const std::vector<MemberReplica> members = member_replicas(node, port);
  out.add("connected_slaves", connected_slaves(node, port, followers.size(), members.size()));
  size_t index = 0;
  for (const FollowerStatus& one : followers) {
    // Clients split a value that has a '=', and Sentinel reads all that begin with "slave".
    std::string name = quote_for_display(one.name);
    std::ranges::replace(name, '=', '_');
    if (!one.name.empty()) out.line("follower{}_name:{}", index, name);
    out.line("slave{}:ip={},port={},state={},offset={},lag={}", index++, one.host, one.port,
             one.state_name(), one.acknowledged, one.silent_s);
  }
  for (const MemberReplica& one : members) {
    out.line("slave{}:ip={},port={},state=online,offset={},lag={},member={}", index++,
             topology::client_host(*one.member), one.member->addresses.client_port, one.offset,
             one.lag_s, one.member->name);
  }
}

void write_master_role(SentinelParts& node, ClientPort port, resp::ReplyWriter& reply) {
  std::vector<FollowerStatus> followers = node.followers->list();
  std::erase_if(followers, [](const FollowerStatus& one) { return !one.is_online(); });
  const std::vector<MemberReplica> members = member_replicas(node, port);
  const uint64_t end = reported_offset(node, port);
  const auto add = [&reply](std::string_view host, int64_t number, uint64_t offset) {
    reply.array(3);
    reply.bulk(host);
    reply.bulk_integer(number);
    reply.bulk_integer(static_cast<int64_t>(offset));
  };
  reply.array(3);
  reply.bulk(writer_role(node));
  reply.integer(static_cast<int64_t>(end));
  reply.array(followers.size() + members.size());
  for (const FollowerStatus& one : followers) add(one.host, one.port, one.acknowledged);
  for (const MemberReplica& one : members) {
    add(topology::client_host(*one.member), one.member->addresses.client_port, one.offset);
  }
}

}  // namespace

bool reports_replica_role(SentinelParts& node, ClientPort port) {
  if (node.replicaof.is_active()) return true;
  if (!has_sentinel_roles(node, port)) return false;
  const member::Member& cluster = *node.runtime.cluster();
  return !cluster.is_member() || sole_master(node) != cluster.number() ||
         !has_current_map(cluster) || !can_serve_clients(node);
}

uint64_t reported_offset(SentinelParts& node, ClientPort port) {
  const bool shows_members = has_sentinel_roles(node, port) && !node.replicaof.is_active();
  return shows_members ? own_member_offset(node) : node.journal.last_status().end;
}

std::string_view site_role(const SentinelParts& node) {
  return node.replicaof.is_active() ? "standby" : "source";
}

void write_role_fields(SentinelParts& node, ClientPort port, InfoWriter& out) {
  if (node.replicaof.is_active()) {
    out.add("role", "slave");
    node.replicaof.write_info(out);
  } else if (reports_replica_role(node, port)) {
    out.add("role", "slave");
    write_member_link(node, out);
  } else {
    out.add("role", writer_role(node));
  }
  write_slave_lines(node, port, out);
}

void write_role_reply(SentinelParts& node, ClientPort port, resp::ReplyWriter& reply) {
  if (node.replicaof.is_active()) return node.replicaof.write_role(reply);
  if (!reports_replica_role(node, port)) return write_master_role(node, port, reply);
  const MasterLink link = link_to_announced_master(node);
  reply.array(5);
  reply.bulk("slave");
  reply.bulk(link.master.host);
  reply.integer(link.master.port);
  reply.bulk(link.is_up ? "connected" : "connect");
  reply.integer(link.is_up ? static_cast<int64_t>(own_member_offset(node)) : -1);
}

}  // namespace quoris::server

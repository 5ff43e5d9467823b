#include "monitoring/cluster_sections.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "monitoring/info_sections.h"
#include "monitoring/parts.h"
#include "routing/shared_data.h"
#include "view/cluster_replies.h"
#include "view/move_watch.h"
#include "view/node_figures.h"

namespace quoris::server {
namespace {

// Returns this node's state. A node that is missing from the map has been removed.
std::string_view own_state(const ClusterView& view) {
  const topology::ClusterMap& map = view.map();
  const topology::Member* self = map.find(view.self);
  if (self == nullptr) return "REMOVED";
  return name_of(view.statuses[static_cast<size_t>(self - map.members.data())].state);
}

// Formats relay routes: "node2=node3" means that node2 is reached through node3.
std::string format_routes(const topology::ClusterMap& map,
                          const std::vector<std::pair<NodeNumber, NodeNumber>>& routes) {
  std::string text;
  for (const auto& [to, by] : routes) {
    const topology::Member* const end = map.find(to);
    const topology::Member* const relay = map.find(by);
    if (end == nullptr || relay == nullptr) continue;
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", end->name, relay->name);
  }
  return text;
}

void write_slots_ports(const SettingValues& values, const topology::ClusterMap& map,
                       InfoWriter& out) {
  out.add("cluster_slots_port", values.slots_port);
  out.add("cluster_slots_replica_port", values.slots_replica_port);
  out.add("cluster_tls_slots_port", values.tls_slots_port);
  out.add("cluster_tls_slots_replica_port", values.tls_slots_replica_port);
  out.add("cluster_nodes_with_slots_port",
          std::ranges::count_if(map.members, [&map](const topology::Member& member) {
            return !slots_address(map, member).empty();
          }));
}

}  // namespace

void write_consistency_section(MonitoringParts& node, InfoWriter& out) {
  const LevelCounts& counts = node.runtime.stats().levels;
  const auto write = [&out](std::string_view kind, const auto& all) {
    for (size_t i = 0; i < all.size(); ++i) {
      out.line("consistency_{}_{}:answered={},refused={},uncertain={}", kind,
               to_lower(level_name(static_cast<Level>(i))), all[i].answered, all[i].refused,
               all[i].uncertain);
    }
  };
  write("reads", counts.reads);
  write("writes", counts.writes);
  SharedData* const shared = node.shared_data;
  if (shared == nullptr) return;
  const member::ReplicationStats total = shared->replication().status().total;
  out.add("consistency_replicas_compared", total.replicas_compared);
  out.add("consistency_replicas_differed", total.replicas_differed);
  out.add("consistency_values_compared", total.values_compared);
  out.add("consistency_values_differed", total.leaves_differed);
}

// Returns the replication state of a peer, as INFO shows it.
std::string_view state_of(const member::PeerProgress& peer_progress) {
  if (!peer_progress.is_linked) return "unreachable";
  return peer_progress.in_sync == peer_progress.replicas ? "online" : "catching-up";
}

std::string format_numbers(const std::vector<NodeNumber>& numbers) {
  std::string text;
  for (const NodeNumber number : numbers) {
    if (!text.empty()) text += ',';
    text += fmt::format("{}", raw(number));
  }
  return text;
}

member::BusStats channel_of(MonitoringParts& node) {
  return node.runtime.cluster() == nullptr ? member::BusStats() : node.runtime.cluster()->channel();
}

void write_cluster_section(MonitoringParts& node, ClientPort port, InfoWriter& out) {
  const member::Member* cluster = node.runtime.cluster();
  out.add("cluster_enabled", node.runtime.reports_cluster_mode(port) ? 1 : 0);
  if (cluster == nullptr) return;
  const ClusterView view = cluster->view();
  const topology::ClusterMap& map = view.map();
  const ClusterStats figures = cluster_stats(view);
  out.add("cluster_name", map.name);
  out.add("cluster_id", map.id);
  out.add("cluster_node_name", cluster->name());
  out.add("cluster_node_number", raw(cluster->number()));
  out.add("cluster_node_state", own_state(view));
  out.add("cluster_boot", uint64_t{topology::start_count(cluster->boot())});
  out.add("cluster_state", figures.is_ok ? "ok" : "fail");
  out.add("cluster_known_nodes", figures.known_nodes);
  // Unless a client routes by slot, every node serves all keys. Ray refuses any other size.
  const bool has_shards = node.runtime.client_mode(port) == ClusterClientMode::slots;
  out.add("cluster_size",
          has_shards ? figures.nodes_with_slots : std::min<size_t>(figures.nodes_with_slots, 1));
  write_slots_ports(node.runtime.values(), map, out);
  out.add("cluster_map_version", raw(map.version));
  out.add("cluster_map_hash", fmt::format("{:016x}", cluster->map_hash()));
  out.add("cluster_current_epoch", raw(figures.current_epoch));
  out.add("cluster_my_epoch", raw(figures.own_epoch));
  out.add("cluster_partitions", map.partitions.size());
  out.add("cluster_partition_capacity", uint64_t{topology::partition_capacity(map)});
  out.add("cluster_split_state", topology::split_status(map).state);
  size_t moving = 0;
  for (const topology::Partition& partition : map.partitions) {
    moving += partition.is_moving() ? 1 : 0;
  }
  out.add("cluster_partitions_moving", moving);
  if (cluster->is_member()) {
    const topology::MoveStats moves = node.moves->stats();
    out.add("cluster_rebalancing", moves.is_paused ? "paused" : "running");
    out.add("cluster_replicas_created", moves.done);
    out.add("cluster_replicas_to_create", moves.left);
    out.add("cluster_rebalancing_seconds_left", moves.seconds_left);
  }
  out.add("cluster_replication_wanted", map.replication_wanted);
  out.add("cluster_replication_in_force", map.replication_in_force);
  const member::BusStats channel = cluster->channel();
  out.add("cluster_frames_malformed", channel.troubles.malformed);
  out.add("cluster_links_refused", channel.troubles.refused);
  out.add("cluster_links_silent", channel.troubles.silent);
}

namespace {

void write_replica_lines(const member::Replication& replication, const topology::ClusterMap& map,
                         const LocalReplicaCounts& local, InfoWriter& out) {
  out.line("replicas_here:replicas={},in_sync={}", local.held, local.in_sync);
  // Like Redis's slave0 and slave1, the lines are numbered, here by the stable node number.
  for (const member::PeerProgress& peer : replication.peer_progress()) {
    const topology::Member* const member = map.find(peer.node);
    out.line(
        "replicas_at{}:name={},state={},full={},replicas={},in_sync={},lag={},lag_bytes={},"
        "lag_ms={}",
        raw(peer.node), member != nullptr ? member->name : std::string(), state_of(peer),
        peer.is_full ? 1 : 0, peer.replicas, peer.in_sync, peer.lag, peer.lag_bytes,
        peer.lag_us / kUsPerMs);
  }
}

}  // namespace

void write_replica_info(MonitoringParts& node, InfoWriter& out) {
  if (node.shared_data == nullptr) return;
  const member::Replication& replication = node.shared_data->replication();
  const topology::ClusterMap& map = node.runtime.cluster()->map();
  const LocalReplicaCounts replicas = local_replica_counts(node);
  out.add("partitions_led", replicas.led);
  write_replica_lines(replication, map, replicas, out);
  out.add("relay_routes", format_routes(map, replication.routes()));
  const member::ReplicationStatus shown = replication.status();
  out.add("resyncs_sending", shown.resyncs.outgoing);
  out.add("resyncs_waiting", shown.resyncs.waiting);
  out.add("resyncs_receiving", shown.resyncs.incoming);
  const member::ReplicationStats& total = shown.total;
  out.add("backlog_changes_resent", total.tail_changes);
  out.add("resync_keys_sent", total.resync_keys_sent);
  out.add("resync_keys_received", total.resync_keys_received);
  out.add("possible_losses", total.losses);
  out.add("replicas_compared", total.replicas_compared);
  out.add("replicas_differed", total.replicas_differed);
  out.add("repairs", total.repairs);
  out.add("read_repairs", total.read_repairs);
  out.add("keys_repaired", total.keys_repaired);
  out.add("local_replica_reads", node.shared_data->router().reader().reads());
  out.add("primary_reads", node.shared_data->router().primary_reads());
  out.add("replica_quorum_reads", shown.reads_agreed);
  out.add("replication_memory", shown.memory);
  out.add("request_retries", shown.retries);
  out.add("open_requests", node.shared_data->backpressure().open_requests());
  out.add("overload_pauses", node.shared_data->backpressure().pauses());
  const Segments::Stats& segments = node.shared_data->router().segments().stats();
  out.add("request_segments", segments.segments);
  out.add("request_segment_commands", segments.commands);
  out.add("request_segments_expanded", segments.expanded);
  const Bundles::Stats& bundles = node.shared_data->router().bundles().stats();
  out.add("request_bundles", bundles.bundles);
  out.add("request_bundle_commands", bundles.commands);
  out.add("request_bundles_expanded", bundles.expanded);
}

void write_raft_section(MonitoringParts& node, InfoWriter& out) {
  const member::Member* cluster = node.runtime.cluster();
  const auto raft = cluster == nullptr ? std::nullopt : cluster->raft();
  if (!raft) return;
  const topology::Member* leader = cluster->map().find(raft->leader);
  out.add("raft_role", raft->role);
  out.add("raft_term", raw(raft->term));
  out.add("raft_leader", raw(raft->leader));
  out.add("raft_leader_name", leader != nullptr ? leader->name : std::string());
  out.add("raft_commit_index", raw(raft->commit_index));
  out.add("raft_applied_index", raw(raft->applied_index));
  out.add("raft_durable_index", raw(raft->durable_index));
  out.add("raft_last_index", raw(raft->last_index));
  out.add("raft_log_bytes", raft->log_bytes);
  out.add("raft_voters", format_numbers(raft->voters));
  out.add("raft_learners", format_numbers(raft->learners));
  out.add("raft_lease_left_ms", raft->lease_left_us / kUsPerMs);
  out.add("raft_elections_won", raft->elections_won);
  out.add("raft_leases_granted", raft->leases_granted);
  out.add("raft_leases_denied", raft->leases_denied);
  out.add("raft_proposals", raft->proposals);
  out.add("raft_proposals_refused", raft->proposals_refused);
}

void write_gossip_section(MonitoringParts& node, InfoWriter& out) {
  const member::Member* cluster = node.runtime.cluster();
  const auto gossip = cluster == nullptr ? std::nullopt : cluster->gossip();
  if (!gossip) return;
  out.add("gossip_members", gossip->members);
  out.add("gossip_alive", gossip->alive);
  out.add("gossip_suspect", gossip->suspect);
  out.add("gossip_down", gossip->down);
  out.add("gossip_probes", gossip->probes);
  out.add("gossip_probes_failed", gossip->probes_failed);
  out.add("gossip_help_asked", gossip->help_asked);
  out.add("gossip_accusations", gossip->accusations);
  out.add("gossip_declared_down", gossip->declared_down);
  out.add("gossip_refutations", gossip->refutations);
  out.add("gossip_local_health", gossip->local_health);
  out.add("gossip_news", gossip->news);
  out.add("gossip_late", gossip->late);
  out.add("gossip_late_usec_max", gossip->late_us_max);
  out.add("gossip_malformed", gossip->malformed);
  out.add("gossip_strangers", gossip->strangers);
  out.add("gossip_stale_lives", gossip->stale_lives);
  out.add("gossip_dropped", gossip->dropped);
}

}  // namespace quoris::server

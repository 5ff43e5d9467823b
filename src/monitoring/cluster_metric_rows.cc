// Metrics of a cluster's members: what they see of it, requests by level, copies, links.
#include <algorithm>
#include <array>

#include "base/text.h"
#include "base/units.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "monitoring/metric_writer.h"
#include "monitoring/metrics.h"
#include "monitoring/parts.h"
#include "monitoring/scrape.h"

namespace quoris::server {
namespace {

void write_states(const Scrape& scrape, MetricWriter& out) {
  using member::DisplayState;
  for (const DisplayState state :
       {DisplayState::joining, DisplayState::alive, DisplayState::suspect, DisplayState::down,
        DisplayState::stale, DisplayState::leaving}) {
    const auto count =
        std::ranges::count(scrape.view.statuses, state, &member::MemberStatus::state);
    out.add({{"state", to_lower(member::name_of(state))}}, as_number(count));
  }
}

void write_degraded(const Scrape& scrape, MetricWriter& out) {
  using topology::Degradation;
  for (const topology::Member& member : scrape.view.map().members) {
    const Degradation found = topology::degradation_of(scrape.view.map(), member.number);
    for (const auto reason : {Degradation::slow, Degradation::unreachable, Degradation::flapping}) {
      out.add({{"node", member.name}, {"reason", topology::name_of(reason)}},
              reason == found ? 1.0 : 0.0);
    }
  }
}

template <auto kField>
void write_by_domain(const Scrape& scrape, MetricWriter& out) {
  out.add({{"domain", "rack"}}, as_number(scrape.plan.losses.rack.*kField));
  if (scrape.plan.losses.host.is_unknown) return;
  out.add({{"domain", "host"}}, as_number(scrape.plan.losses.host.*kField));
}

void write_clocks(const Scrape& scrape, MetricWriter& out) {
  const std::vector<topology::Member>& members = scrape.view.map().members;
  for (size_t i = 0; i < members.size(); ++i) {
    const std::optional<int64_t> offset_us = scrape.plan.details[i].clock_offset_us;
    if (!offset_us || members[i].number == scrape.view.self) continue;
    out.add({{"node", members[i].name}}, as_seconds(*offset_us));
  }
}

// --- requests -----------------------------------------------------------------------------------

template <class Write>
void for_each_level(const Scrape& scrape, const Write& write) {
  const LevelCounts& counts = scrape.stats.levels;
  for (size_t i = 0; i < LevelCounts::kLevels; ++i) {
    const std::string level = to_lower(level_name(static_cast<Level>(i)));
    write("read", level, counts.reads[i]);
    write("write", level, counts.writes[i]);
  }
}

void write_requests(const Scrape& scrape, MetricWriter& out) {
  for_each_level(scrape, [&out](std::string_view kind, std::string_view level,
                                const LevelCounts::Ends& ends) {
    out.add({{"kind", kind}, {"level", level}, {"end", "answered"}}, as_number(ends.answered));
    out.add({{"kind", kind}, {"level", level}, {"end", "refused"}}, as_number(ends.refused));
    out.add({{"kind", kind}, {"level", level}, {"end", "uncertain"}}, as_number(ends.uncertain));
  });
}

// From what one node does alone to what waits for a failed one.
constexpr auto kRequestTimesNs = std::to_array<uint64_t>(
    {10'000, 50'000, 100'000, 250'000, 500'000, 1'000'000, 2'500'000, 5'000'000, 10'000'000,
     50'000'000, 250'000'000, 1'000'000'000, 5'000'000'000});

void write_request_times(const Scrape& scrape, MetricWriter& out) {
  for_each_level(
      scrape, [&out](std::string_view kind, std::string_view level, const LevelCounts::Ends& ends) {
        if (!ends.latency) return;
        out.add({{"kind", kind}, {"level", level}}, *ends.latency, ends.nanoseconds,
                {.ends_ns = kRequestTimesNs, .unit_ns = as_number(kNsPerSecond)});
      });
}

// --- copies at other nodes ----------------------------------------------------------------------

template <class Read>
void write_by_peer(const Scrape& scrape, MetricWriter& out, const Read& read) {
  for (const member::PeerProgress& peer_progress : scrape.peer_progress) {
    out.add({{"node", scrape.name_of(peer_progress.node)}}, read(peer_progress));
  }
}

void write_followers(const Scrape& scrape, MetricWriter& out) {
  write_by_peer(scrape, out,
                [](const member::PeerProgress& one) { return as_number(one.replicas); });
}

void write_followers_in_line(const Scrape& scrape, MetricWriter& out) {
  write_by_peer(scrape, out,
                [](const member::PeerProgress& one) { return as_number(one.in_sync); });
}

void write_lag_changes(const Scrape& scrape, MetricWriter& out) {
  write_by_peer(scrape, out, [](const member::PeerProgress& one) { return as_number(one.lag); });
}

void write_lag_bytes(const Scrape& scrape, MetricWriter& out) {
  write_by_peer(scrape, out,
                [](const member::PeerProgress& one) { return as_number(one.lag_bytes); });
}

void write_lag_seconds(const Scrape& scrape, MetricWriter& out) {
  write_by_peer(scrape, out,
                [](const member::PeerProgress& one) { return as_seconds(one.lag_us); });
}

// --- links --------------------------------------------------------------------------------------

using Traffic = member::TrafficStats;

// Of members only: whoever else calls has no name to be known by.
template <class Read>
void write_by_link(const Scrape& scrape, MetricWriter& out, const Read& read) {
  for (const Traffic& traffic : scrape.links) {
    const std::string node = scrape.name_of(traffic.number);
    if (!node.empty()) out.add({{"node", node}, {"link", traffic.link}}, read(traffic));
  }
}

void write_links_up(const Scrape& scrape, MetricWriter& out) {
  write_by_link(scrape, out, [](const Traffic& link) { return as_number(link.open > 0); });
}

void write_links_opened(const Scrape& scrape, MetricWriter& out) {
  write_by_link(scrape, out, [](const Traffic& link) { return as_number(link.counters.connects); });
}

void write_links_sent(const Scrape& scrape, MetricWriter& out) {
  write_by_link(scrape, out,
                [](const Traffic& link) { return as_number(link.counters.out.bytes); });
}

void write_links_received(const Scrape& scrape, MetricWriter& out) {
  write_by_link(scrape, out, [](const Traffic& link) { return as_number(link.counters.in.bytes); });
}

void write_links_queued(const Scrape& scrape, MetricWriter& out) {
  write_by_link(scrape, out, [](const Traffic& link) { return as_number(link.queued_bytes); });
}

void write_links_full(const Scrape& scrape, MetricWriter& out) {
  write_by_link(scrape, out,
                [](const Traffic& link) { return as_number(link.counters.queue_full); });
}

constexpr auto kClusterMetrics = std::to_array<Metric>({
    {.name = "redis_cluster_enabled",
     .help = "Whether the node runs in a cluster.",
     .value =
         [](const Scrape& scrape) { return as_number(scrape.node.runtime.cluster() != nullptr); }},
    {.name = "redis_cluster_state",
     .help =
         "Whether a leader is known and every key has a primary and a majority of its replicas.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.cluster.is_ok); }},
    {.name = "redis_cluster_slots_assigned",
     .help = "Slots that have a primary.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.cluster.slots_assigned); }},
    {.name = "redis_cluster_slots_ok",
     .help = "Slots that are served.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.cluster.slots_ok); }},
    {.name = "redis_cluster_slots_pfail",
     .help = "Slots whose primary or majority of replicas is suspected to be down.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.cluster.slots_suspect); }},
    {.name = "redis_cluster_slots_fail",
     .help = "Slots whose primary, or a majority of whose replicas, is down.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.cluster.slots_down); }},
    {.name = "redis_cluster_known_nodes",
     .help = "Nodes of the cluster.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.cluster.known_nodes); }},
    {.name = "redis_cluster_size",
     .help = "Nodes that are primary of at least one partition.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.cluster.nodes_with_slots); }},
    {.name = "quoris_cluster_in_touch",
     .help = "Whether the node can reach a majority of the cluster.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(hears_majority(scrape.node)); }},
    {.name = "quoris_cluster_leader",
     .help = "Whether the node is the Raft leader.",
     .of_cluster = true,
     .value =
         [](const Scrape& scrape) { return as_number(scrape.view.leader == scrape.view.self); }},
    {.name = "quoris_cluster_settled",
     .help = "Whether rebalancing is complete and every replica is in sync.",
     .of_cluster = true,
     .value =
         [](const Scrape& scrape) {
           return as_number(plan_state(scrape.view.map(), scrape.plan).is_settled);
         }},
    {.name = "quoris_cluster_failures_tolerated",
     .help = "How many more nodes may fail now without stopping any partition.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.plan.failures_tolerated); }},
    {.name = "quoris_cluster_failure_domains",
     .help = "Number of racks, and of hosts.",
     .of_cluster = true,
     .write = &write_by_domain<&DomainLoss::domains>},
    {.name = "quoris_cluster_survives_domain_loss",
     .help = "Whether all keys stay available if any one rack, or any one host, fails now.",
     .of_cluster = true,
     .write = &write_by_domain<&DomainLoss::is_survived>},
    {.name = "quoris_cluster_nodes",
     .help = "Nodes by their state.",
     .of_cluster = true,
     .write = &write_states},
    {.name = "quoris_cluster_partitions",
     .help = "Number of partitions.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.view.map().partitions.size()); }},
    {.name = "quoris_cluster_partition_capacity",
     .help = "Number of partitions after the split; the current number if the layout is fixed.",
     .of_cluster = true,
     .value =
         [](const Scrape& scrape) {
           return as_number(topology::partition_capacity(scrape.view.map()));
         }},
    {.name = "quoris_cluster_split_pending",
     .help = "1 if a split is due or under way.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return scrape.plan.plan.awaits_split ? 1.0 : 0.0; }},
    {.name = "quoris_cluster_split_failures",
     .help = "Abandoned attempts to split; 0 after the split.",
     .of_cluster = true,
     .value =
         [](const Scrape& scrape) {
           return as_number(topology::split_state(scrape.view.map()).failures);
         }},
    {.name = "quoris_cluster_partitions_moving",
     .help = "Partitions that are moving to other nodes.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.plan.plan.moving); }},
    {.name = "quoris_cluster_replicas_to_create",
     .help = "Replicas that rebalancing has yet to create.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.plan.moves.left); }},
    {.name = "quoris_cluster_map_version",
     .help = "Version of the cluster map on this node.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(raw(scrape.view.map().version)); }},
    {.name = "quoris_node_degraded",
     .help = "1 if the leader has marked the node as degraded for this reason.",
     .of_cluster = true,
     .write = &write_degraded},
    {.name = "quoris_clock_offset_seconds",
     .help = "By how much another node's clock is ahead of this one's.",
     .of_cluster = true,
     .write = &write_clocks},
    {.name = "quoris_requests_total",
     .kind = MetricKind::counter,
     .help = "Requests by consistency level and outcome.",
     .of_cluster = true,
     .write = &write_requests},
    {.name = "quoris_request_duration_seconds",
     .kind = MetricKind::histogram,
     .help = "Latency of answered requests, including forwarding and replication.",
     .of_cluster = true,
     .write = &write_request_times},
    {.name = "quoris_partitions_led",
     .help = "Partitions that the node is primary of.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.replicas.led); }},
    {.name = "quoris_replicas",
     .help = "Partition replicas on this node, including those that it is primary of.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.replicas.held); }},
    {.name = "quoris_replicas_in_sync",
     .help = "Replicas on this node that are in sync.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.replicas.in_sync); }},
    {.name = "quoris_peer_replicas",
     .help = "Replicas that another node has of this node's partitions.",
     .of_cluster = true,
     .write = &write_followers},
    {.name = "quoris_peer_replicas_in_sync",
     .help = "Another node's replicas of this node's partitions that are in sync.",
     .of_cluster = true,
     .write = &write_followers_in_line},
    {.name = "quoris_replica_lag_changes",
     .help = "Replication lag of another node's replicas, in changes.",
     .of_cluster = true,
     .write = &write_lag_changes},
    {.name = "quoris_replica_lag_bytes",
     .help = "Replication lag of another node's replicas, in bytes.",
     .of_cluster = true,
     .write = &write_lag_bytes},
    {.name = "quoris_replica_lag_seconds",
     .help = "Age of the oldest change that another node's replicas lack.",
     .of_cluster = true,
     .write = &write_lag_seconds},
    {.name = "quoris_replicas_compared_total",
     .kind = MetricKind::counter,
     .help = "Replicas on this node that anti-entropy compared with their primaries.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.data.total.replicas_compared); }},
    {.name = "quoris_replicas_differed_total",
     .kind = MetricKind::counter,
     .help = "Replicas on this node that differed from their primaries.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.data.total.replicas_differed); }},
    {.name = "quoris_repairs_total",
     .kind = MetricKind::counter,
     .help = "Replicas on this node that were repaired.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.data.total.repairs); }},
    {.name = "quoris_keys_repaired_total",
     .kind = MetricKind::counter,
     .help = "Keys that were repaired.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.data.total.keys_repaired); }},
    {.name = "quoris_hints_pending",
     .help = "Hints: writes that wait on this node for their primaries.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.data.pending_hints); }},
    {.name = "quoris_conflicts_total",
     .kind = MetricKind::counter,
     .help = "Writes that lost against newer ones (CONFLICTS).",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.data.lost_writes); }},
    {.name = "quoris_possible_losses_total",
     .kind = MetricKind::counter,
     .help = "Failovers that may have lost acknowledged writes.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.data.total.losses); }},
    {.name = "redis_cluster_messages_sent_total",
     .kind = MetricKind::counter,
     .help = "Messages sent to other nodes.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.channel.sent); }},
    {.name = "redis_cluster_messages_received_total",
     .kind = MetricKind::counter,
     .help = "Messages received from other nodes.",
     .of_cluster = true,
     .value = [](const Scrape& scrape) { return as_number(scrape.channel.received); }},
    {.name = "quoris_link_up",
     .help = "Whether a link to another node is open.",
     .of_cluster = true,
     .write = &write_links_up},
    {.name = "quoris_link_opened_total",
     .kind = MetricKind::counter,
     .help = "Times that a link was opened, including reconnects.",
     .of_cluster = true,
     .write = &write_links_opened},
    {.name = "quoris_link_sent_bytes_total",
     .kind = MetricKind::counter,
     .help = "Bytes sent over a link.",
     .of_cluster = true,
     .write = &write_links_sent},
    {.name = "quoris_link_received_bytes_total",
     .kind = MetricKind::counter,
     .help = "Bytes received over a link.",
     .of_cluster = true,
     .write = &write_links_received},
    {.name = "quoris_link_queued_bytes",
     .help = "Bytes that wait to be sent over a link.",
     .of_cluster = true,
     .write = &write_links_queued},
    {.name = "quoris_link_queue_full_total",
     .kind = MetricKind::counter,
     .help = "Messages that were refused because the send queue was full.",
     .of_cluster = true,
     .write = &write_links_full},
});

}  // namespace

std::span<const Metric> cluster_metrics() { return kClusterMetrics; }

}  // namespace quoris::server

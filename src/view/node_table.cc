#include "view/node_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/host_port.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/plan_costs.h"
#include "cluster/topology/planner.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "view/change_costs.h"
#include "view/failures.h"
#include "view/reply_fields.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;
using topology::Holding;
using topology::Member;

std::string cluster_address(const Member& member) {
  return format_host_port({.host = member.addresses.host, .port = member.addresses.cluster_port});
}

std::string_view degraded_text(const ClusterMap& map, const Member& member) {
  const topology::Degradation reason = degradation_of(map, member.number);
  return reason == topology::Degradation::none ? "no" : topology::name_of(reason);
}

std::string percent(uint32_t part, size_t whole) {
  if (whole == 0) return "-";
  return fmt::format("{:.1f}%", 100.0 * part / static_cast<double>(whole));
}

// Returns a member's role in a cluster with one partition.
std::string_view data_role(const Holding& holding, bool is_vacated) {
  if (holding.primary > 0) return "primary";
  if (holding.replica > 0) return "replica";
  if (is_vacated) return "vacated";
  return holding.coming > 0 ? "coming" : "spare";
}

void add_data_column(const ClusterMap& map, std::vector<std::vector<std::string>>& rows) {
  rows.front().emplace_back("DATA");
  const std::vector<Holding> holdings = topology::holdings(map);
  for (size_t i = 0; i < holdings.size(); ++i) {
    rows[i + 1].emplace_back(data_role(holdings[i], topology::is_vacated(map, map.members[i])));
  }
}

topology::MovingReplicas moving_replicas_of(const topology::MoveStats& moves, size_t member) {
  return member < moves.members.size() ? moves.members[member] : topology::MovingReplicas();
}

void write_nodes(resp::ReplyWriter& reply, const ClusterMap& map,
                 const std::vector<NodeNumber>& numbers) {
  reply.array(numbers.size());
  for (const NodeNumber number : numbers) reply.bulk(name_and_address(map, number));
}

// Returns text such as "120/384 9s": the member's finished and total replica moves, and the time
// left for the whole cluster.
std::string describe_moves(const topology::MoveStats& moves, size_t member) {
  const topology::MovingReplicas replicas = moving_replicas_of(moves, member);
  const size_t all = replicas.done + replicas.left;
  if (all == 0) return moves.is_paused ? "paused" : "-";
  const std::string left =
      moves.is_paused ? "paused" : fmt::format("{}s", replicas.left == 0 ? 0 : moves.seconds_left);
  return fmt::format("{}/{} {}", replicas.done, all, left);
}

// Writes a field such as "512 -> 384 copies" for each node whose replica count changes.
void write_changes(resp::ReplyWriter& reply, const ClusterMap& map, const topology::Plan& plan) {
  const std::vector<topology::ReplicaCounts> counts = count_replicas(map, plan);
  Fields fields(reply);
  for (size_t i = 0; i < counts.size(); ++i) {
    const auto [now, planned] = counts[i];
    if (now == planned) continue;
    fields.text(map.members[i].name, fmt::format("{} -> {} copies", now, planned));
  }
}

}  // namespace

std::string_view role_of(const ClusterView& view, const Member& member) {
  const bool is_alone = view.shared == nullptr && member.state == topology::MemberState::up;
  const bool leads = view.leader != topology::kNoNode && view.leader == member.number;
  return is_alone || leads ? "LEADER" : "FOLLOWER";
}

std::vector<std::string> node_table(const ClusterView& view, const topology::MoveStats& moves,
                                    const std::vector<std::string_view>& effects) {
  std::vector<std::vector<std::string>> rows{{"NODE ID", "ADDRESS", "ROLE", "STATE"}};
  const bool has_moves = moves.is_paused || !moves.is_over();
  if (has_moves) rows.front().emplace_back("MOVES");
  const bool has_effects =
      std::ranges::any_of(effects, [](std::string_view effect) { return effect != kNothingStops; });
  if (has_effects) rows.front().emplace_back("IF IT FAILS");
  const std::vector<Member>& members = view.map().members;
  const bool has_degraded = std::ranges::any_of(
      members, [&view](const Member& member) { return is_degraded(view.map(), member.number); });
  if (has_degraded) rows.front().emplace_back("DEGRADED");
  for (size_t i = 0; i < members.size(); ++i) {
    rows.push_back({members[i].name, client_address(members[i]),
                    std::string(role_of(view, members[i])),
                    std::string(name_of(view.statuses[i].state))});
    if (has_moves) rows.back().push_back(describe_moves(moves, i));
    if (has_effects) rows.back().emplace_back(effects[i]);
    if (has_degraded) rows.back().emplace_back(degraded_text(view.map(), members[i]));
  }
  if (view.map().partitions.size() == 1 && members.size() > view.map().replication_wanted) {
    add_data_column(view.map(), rows);
  }
  return align_columns(rows, rows.front().size());
}

void write_nodes_full(resp::ReplyWriter& reply, const ClusterView& view,
                      const std::vector<member::MemberDetails>& details,
                      const topology::MoveStats& moves) {
  const std::vector<Member>& members = view.map().members;
  const std::vector<Holding> holdings = topology::holdings(view.map());
  const size_t tolerated = failures_tolerated(view, details);
  reply.array(members.size());
  for (size_t i = 0; i < members.size(); ++i) {
    const Member& member = members[i];
    Fields fields(reply);
    fields.text("id", member.identity);
    fields.number("number", raw(member.number));
    fields.text("name", member.name);
    fields.text("client-address", client_address(member));
    fields.text("cluster-address", cluster_address(member));
    fields.text("rack", rack_of(view.map(), member));
    fields.number("weight", weight_of(view.map(), member));
    fields.text("role", role_of(view, member));
    fields.text("state", name_of(view.statuses[i].state));
    fields.number("departs", member.departs ? 1 : 0);
    fields.number("partitions-primary", holdings[i].primary);
    fields.number("partitions-replica", holdings[i].replica);
    fields.number("partitions-coming", holdings[i].coming);
    fields.number("boot", topology::start_count(member.boot));
    fields.number("incarnation", details[i].incarnation);
    fields.number("lease-left-ms", details[i].lease_left_ms);
    fields.number("clock-offset-us", details[i].clock_offset_us);
    fields.number("round-trip-us", details[i].round_trip_us);
    fields.number("map-version", details[i].map_version);
    fields.number("keys", details[i].keys);
    fields.number("partitions-behind", details[i].behind);
    fields.text("version", member.program);
    fields.text("raft", details[i].raft);
    fields.number("failures-tolerated", tolerated);
    fields.number("replicas-moved", moving_replicas_of(moves, i).done);
    fields.number("replicas-to-move", moving_replicas_of(moves, i).left);
    fields.text("degraded", degraded_text(view.map(), member));
    fields.text("slots-address", slots_address(view.map(), member));
  }
}

std::vector<std::string> ring_table(const ClusterView& view,
                                    const std::vector<std::optional<uint64_t>>& keys) {
  const ClusterMap& map = view.map();
  std::vector<std::vector<std::string>> rows{
      {"NODE ID", "ADDRESS", "PRIMARY", "REPLICAS", "INCOMING", "SHARE", "KEYS"}};
  size_t replicas = 0;
  for (const topology::Partition& partition : map.partitions) replicas += partition.replicas.size();
  const std::vector<Holding> holdings = topology::holdings(map);
  for (size_t i = 0; i < map.members.size(); ++i) {
    const Member& member = map.members[i];
    const Holding& holding = holdings[i];
    rows.push_back({member.name, client_address(member), fmt::format("{}", holding.primary),
                    fmt::format("{}", holding.replica), fmt::format("{}", holding.coming),
                    percent(holding.replica, replicas),
                    keys[i] ? fmt::format("{}", *keys[i]) : "-"});
  }
  if (map.partitions.size() == 1) add_data_column(map, rows);
  constexpr size_t kTexts = 2;  // the text columns: NODE ID and ADDRESS
  return align_columns(rows, kTexts);
}

PlanState plan_state(const ClusterMap& map, const PlanStatus& shown) {
  const topology::Plan& plan = shown.plan;
  const std::vector<member::MemberDetails>& details = shown.details;
  const std::vector<Holding> holdings = topology::holdings(map);
  PlanState state{.behind = 0};
  bool are_all_up = true;
  for (size_t i = 0; i < map.members.size(); ++i) {
    const Member& member = map.members[i];
    // A member that is joining is about to get replicas.
    const bool is_needed =
        holdings[i].replica > 0 || member.state == topology::MemberState::joining;
    const bool is_up = topology::can_be_primary(map, member.number) &&
                       !topology::contains(shown.suspects, member.number);
    if (is_needed && !is_up) are_all_up = false;
    if (is_up && is_waiting_newcomer(map, member.number)) are_all_up = false;
    // A slow member is a dependable replica, and may be slow for good because it is far away.
    // A dead member keeps its mark, also after it has been replaced.
    const topology::Degradation reason = degradation_of(map, member.number);
    if (is_up && reason != topology::Degradation::none && reason != topology::Degradation::slow) {
      are_all_up = false;
    }
    if (map.members[i].state == topology::MemberState::down) state.down += holdings[i].replica;
    if (holdings[i].primary == 0) continue;
    // Use a member's count of out-of-sync partitions only if it was made with the current map.
    const bool is_known =
        state.behind && details[i].behind && details[i].map_version == raw(map.version);
    state.behind = is_known ? std::optional(*state.behind + *details[i].behind) : std::nullopt;
  }
  state.is_settled = shown.is_in_touch && plan.is_settled() && plan.blocked == 0 && are_all_up &&
                     state.behind == 0 && !topology::is_forming(map);
  return state;
}

void write_plan(resp::ReplyWriter& reply, const ClusterMap& map, const PlanStatus& shown) {
  Fields fields(reply);
  write_plan(fields, map, shown);
}

void write_plan(Fields& fields, const ClusterMap& map, const PlanStatus& shown) {
  const topology::Plan& plan = shown.plan;
  const PlanState state = plan_state(map, shown);
  resp::ReplyWriter& reply = fields.reply();
  fields.text("state", state.is_settled ? "settled" : "unsettled");
  fields.number("partitions", map.partitions.size());
  fields.number("replication-factor", map.replication_in_force);
  fields.number("failures-tolerated", shown.failures_tolerated);
  fields.number("moving", plan.moving);
  fields.number("to-move", plan.moves.size());
  fields.number("to-hand-over", plan.handovers.size());
  fields.number("blocked", plan.blocked);
  fields.number("behind", state.behind);
  fields.number("replicas-down", state.down);
  fields.text("rebalancing", shown.moves.is_paused ? "paused" : "running");
  fields.number("replicas-created", shown.moves.done);
  fields.number("replicas-to-create", shown.moves.left);
  fields.number("seconds-left", shown.moves.seconds_left);
  fields.begin("nodes");
  write_changes(reply, map, plan);
  fields.number("lost", partitions_lost(map));
  fields.number("failures-tolerated-after", failures_tolerated_then(map));
  fields.begin("warnings");
  write_lines(reply, plan_warnings(map, plan, shown.details));
  fields.number("racks", shown.losses.rack.domains);
  fields.text("survives-rack-loss", shown.losses.rack.verdict());
  fields.number("hosts", shown.losses.host.domains);
  fields.text("survives-host-loss", shown.losses.host.verdict());
  const topology::SplitStatus split = shown.split ? *shown.split : topology::split_status(map);
  fields.number("partition-capacity", topology::partition_capacity(map));
  fields.text("split", split.state);
  fields.text("split-detail", split.detail);
}

void write_ring_key(resp::ReplyWriter& reply, const ClusterMap& map, std::string_view key) {
  const Slot slot = topology::key_layout_in(map).slot_of(key);
  const PartitionIndex index = map.partition_of(slot);
  const topology::Partition& partition = *map.find(index);
  std::vector<NodeNumber> others = partition.replicas;
  std::erase(others, partition.primary.node);
  std::vector<NodeNumber> coming;
  for (const NodeNumber node : partition.future) {
    if (!topology::contains(partition.replicas, node)) coming.push_back(node);
  }
  Fields fields(reply);
  fields.number("slot", raw(slot));
  fields.number("partition", raw(index));
  fields.number("epoch", raw(partition.epoch));
  fields.text("primary", name_and_address(map, partition.primary.node));
  fields.begin("replicas");
  write_nodes(reply, map, others);
  const KeyLayout planned = topology::planned_key_layout(map);
  if (const auto group = planned.group_of(key)) fields.text("group", *group);
  if (coming.empty()) return;
  fields.begin("coming");
  write_nodes(reply, map, coming);
}

}  // namespace quoris::server

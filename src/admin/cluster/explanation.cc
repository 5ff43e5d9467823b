#include "admin/cluster/explanation.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "store/version.h"
#include "view/cluster_view.h"
#include "view/reply_fields.h"

namespace quoris::server {
namespace {

const ReplicaReport* report_of(const Explanation& explanation, NodeNumber node) {
  const auto found = std::ranges::find(explanation.reports, node, &ReplicaReport::node);
  return found == explanation.reports.end() ? nullptr : &*found;
}

std::string_view part_of(const topology::Partition& entry, NodeNumber node) {
  if (node == entry.primary.node) return "primary";
  return topology::contains(entry.replicas, node) ? "replica" : "coming";
}

// Returns how many changes the replica is behind the primary, or nullopt if that is unknown.
std::optional<uint64_t> lag_behind(const ReplicaReport* primary, const ReplicaReport& replica) {
  if (primary == nullptr) return std::nullopt;
  if (replica.position.count <= primary->position.count)
    return primary->position.count - replica.position.count;
  // Either the replica advanced after the primary reported, or it is a diverged former primary.
  if (replica.position.synced != primary->position.synced) return std::nullopt;
  return 0;
}

// All fields are unset if the node did not answer; `version` and `age_ms` also if it lacks the key.
struct ReplicaRow {
  std::optional<uint64_t> in_sync{};
  std::optional<uint64_t> epoch{};
  std::optional<uint64_t> position{};
  std::optional<uint64_t> lag{};
  std::optional<uint64_t> version{};
  std::optional<int64_t> age_ms{};
};

ReplicaRow replica_row(const Explanation& explanation, const ReplicaReport& replica,
                       int64_t now_ms) {
  const topology::Partition& entry = explanation.entry;
  ReplicaRow row{.in_sync = replica.is_in_sync && replica.epoch == entry.epoch ? 1 : 0,
                 .epoch = raw(replica.position.synced),
                 .position = replica.position.count,
                 .lag = lag_behind(report_of(explanation, entry.primary.node), replica)};
  if (replica.version == 0) return row;
  row.version = replica.version;
  row.age_ms = std::max<int64_t>(now_ms - store::version_ms(store::Version{replica.version}), 0);
  return row;
}

void write_replica_row(resp::ReplyWriter& reply, const topology::ClusterMap& map,
                       const Explanation& explanation, NodeNumber node, int64_t now_ms) {
  const topology::Member* const member = map.find(node);
  const ReplicaReport* const replica = report_of(explanation, node);
  const ReplicaRow row =
      replica == nullptr ? ReplicaRow() : replica_row(explanation, *replica, now_ms);
  Fields fields(reply);
  fields.number("number", raw(node));
  fields.text("name", member == nullptr ? std::string() : member->name);
  fields.text("role", part_of(explanation.entry, node));
  fields.number("answered", replica == nullptr ? 0 : 1);
  fields.number("in-sync", row.in_sync);
  fields.number("epoch", row.epoch);
  fields.number("position", row.position);
  fields.number("lag", row.lag);
  fields.number("version", row.version);
  fields.number("age-ms", row.age_ms);
}

}  // namespace

std::vector<NodeNumber> holders_of(const topology::Partition& entry) {
  std::vector<NodeNumber> nodes;
  const auto add = [&nodes](NodeNumber node) {
    if (std::ranges::find(nodes, node) == nodes.end()) nodes.push_back(node);
  };
  if (topology::contains(entry.replicas, entry.primary.node)) add(entry.primary.node);
  std::ranges::for_each(entry.replicas, add);
  std::ranges::for_each(entry.future, add);
  return nodes;
}

void write_explanation(resp::ReplyWriter& reply, const topology::ClusterMap& map,
                       const Explanation& explanation, int64_t now_ms) {
  const NodeNumber primary = explanation.entry.primary.node;
  const ReplicaReport* const leading = report_of(explanation, primary);
  const std::vector<NodeNumber> nodes = holders_of(explanation.entry);
  Fields fields(reply);
  fields.number("slot", raw(explanation.slot));
  fields.number("partition", raw(explanation.partition));
  fields.number("epoch", raw(explanation.entry.epoch));
  fields.text("primary", name_and_address(map, primary));
  fields.number("serving", leading != nullptr && leading->is_serving ? 1 : 0);
  fields.number("hint-pending", explanation.has_hint ? 1 : 0);
  fields.begin("replicas");
  reply.array(nodes.size());
  for (const NodeNumber node : nodes) write_replica_row(reply, map, explanation, node, now_ms);
  fields.number("partitions", std::max<size_t>(map.partitions.size(), 1));  // 1 if standalone
  if (!explanation.group.empty()) fields.text("group", explanation.group);
}

}  // namespace quoris::server

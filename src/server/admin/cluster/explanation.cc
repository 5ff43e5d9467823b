#include "server/admin/cluster/explanation.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "server/admin/cluster/cluster_view.h"
#include "server/admin/cluster/reply_fields.h"
#include "store/version.h"

namespace quoris::server {
namespace {

const CopyReport* report_of(const Explanation& explanation, NodeNumber node) {
  const auto found = std::ranges::find(explanation.reports, node, &CopyReport::node);
  return found == explanation.reports.end() ? nullptr : &*found;
}

std::string_view part_of(const topology::Partition& entry, NodeNumber node) {
  if (node == entry.primary.node) return "primary";
  return topology::contains(entry.replicas, node) ? "replica" : "coming";
}

// Changes that the primary's copy has and this one lacks.
std::optional<uint64_t> lag_behind(const CopyReport* primary, const CopyReport& copy) {
  if (primary == nullptr) return std::nullopt;
  if (copy.place.count <= primary->place.count) return primary->place.count - copy.place.count;
  // It has taken more since the primary reported; or a deposed primary has counted on alone.
  if (copy.place.synced != primary->place.synced) return std::nullopt;
  return 0;
}

// Nothing: the node has not answered; or of the key, there is none.
struct ShownCopy {
  std::optional<uint64_t> in_line{};
  std::optional<uint64_t> epoch{};
  std::optional<uint64_t> position{};
  std::optional<uint64_t> lag{};
  std::optional<uint64_t> version{};
  std::optional<int64_t> age_ms{};
};

ShownCopy shown_copy(const Explanation& explanation, const CopyReport& copy, int64_t now_ms) {
  const topology::Partition& entry = explanation.entry;
  ShownCopy shown{.in_line = copy.is_in_line && copy.epoch == entry.epoch ? 1 : 0,
                  .epoch = raw(copy.place.synced),
                  .position = copy.place.count,
                  .lag = lag_behind(report_of(explanation, entry.primary.node), copy)};
  if (copy.version == 0) return shown;
  shown.version = copy.version;
  shown.age_ms = std::max<int64_t>(now_ms - store::version_ms(store::Version{copy.version}), 0);
  return shown;
}

void write_copy(resp::ReplyWriter& reply, const topology::ClusterMap& map,
                const Explanation& explanation, NodeNumber node, int64_t now_ms) {
  const topology::Member* const member = map.find(node);
  const CopyReport* const copy = report_of(explanation, node);
  const ShownCopy shown = copy == nullptr ? ShownCopy() : shown_copy(explanation, *copy, now_ms);
  Fields fields(reply);
  fields.number("number", raw(node));
  fields.text("name", member == nullptr ? std::string() : member->name);
  fields.text(Aliased{"role", "part"}, part_of(explanation.entry, node));
  fields.number("answered", copy == nullptr ? 0 : 1);
  fields.number(Aliased{"in-sync", "in-line"}, shown.in_line);
  fields.number("epoch", shown.epoch);
  fields.number("position", shown.position);
  fields.number("lag", shown.lag);
  fields.number("version", shown.version);
  fields.number("age-ms", shown.age_ms);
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
  const CopyReport* const leading = report_of(explanation, primary);
  const std::vector<NodeNumber> nodes = holders_of(explanation.entry);
  Fields fields(reply);
  fields.number("slot", raw(explanation.slot));
  fields.number("partition", raw(explanation.partition));
  fields.number("epoch", raw(explanation.entry.epoch));
  fields.text("primary", name_and_address(map, primary));
  fields.number("serving", leading != nullptr && leading->is_serving ? 1 : 0);
  fields.number(Aliased{"hint-pending", "owed"}, explanation.is_owed ? 1 : 0);
  fields.aliased(Aliased{"replicas", "copies"}, [&](std::string_view name) {
    fields.begin(name);
    reply.array(nodes.size());
    for (const NodeNumber node : nodes) write_copy(reply, map, explanation, node, now_ms);
  });
}

}  // namespace quoris::server

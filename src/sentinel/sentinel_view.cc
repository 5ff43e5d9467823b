#include "sentinel/sentinel_view.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "sentinel/parts.h"
#include "sites/replicaof/replicaof.h"

namespace quoris::server {

bool SentinelView::has_name(std::string_view name) const {
  return std::ranges::find(names, name) != names.end();
}

SentinelView sentinel_view(SentinelParts& node, ClusterView cluster, SentinelChannel channel) {
  SentinelView view{.cluster = std::move(cluster), .channel = channel};
  if (!node.runtime.cluster()->is_member()) return view;
  if (node.replicaof.is_active() && !QUORIS_PLANTED("sentinel: a standby names itself as master")) {
    const SourceStatus link = node.replicaof.status();
    // The node that REPLICAOF named may be gone.
    const Result<HostPort> peer = parse_host_port(link.peer);
    view.source = peer ? *peer : node.replicaof.source_address();
    // Applications of a followed Redis must not be sent here before the cut-over.
    view.offers_replicas = node.runtime.upstream().source->is_guarded;
    if (!link.is_up()) return view;
  }
  view.names =
      master_names(view.cluster.map(), node.runtime.values().sentinel_master_name, channel);
  view.is_cut_off = node.shared_data != nullptr && node.shared_data->replication().is_cut_off();
  // A node may still have the map from before its restart.
  view.knows_master = !view.is_cut_off && (sole_master(node) == topology::kNoNode ||
                                           has_current_map(*node.runtime.cluster()));
  return view;
}

std::vector<std::string> master_names(const topology::ClusterMap& map,
                                      const std::string& configured, SentinelChannel channel) {
  const std::string usual = "mymaster";
  std::vector<std::string> names = {configured.empty() ? usual : configured};
  if (channel == SentinelChannel::sentinel_port) return names;
  for (const std::string& name : {usual, map.name}) {
    if (std::ranges::find(names, name) == names.end()) names.push_back(name);
  }
  return names;
}

std::vector<const topology::Member*> living_except(const ClusterView& view, NodeNumber excluded) {
  std::vector<const topology::Member*> living;
  const std::vector<topology::Member>& members = view.map().members;
  for (size_t i = 0; i < members.size(); ++i) {
    const bool is_alive = view.statuses[i].state == member::DisplayState::alive;
    if (is_alive && members[i].number != excluded) living.push_back(&members[i]);
  }
  return living;
}

}  // namespace quoris::server

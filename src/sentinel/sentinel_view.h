// SentinelView: the cluster as it is shown to a client of Redis Sentinel. It must not be kept.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/host_port.h"
#include "sentinel/member_offsets.h"
#include "view/cluster_view.h"

namespace quoris::server {

// Where a client asks. `sentinel-port` lists only the members that have such a port.
enum class SentinelChannel : uint8_t { data_port, sentinel_port };

struct SentinelView {
  ClusterView cluster{};
  SentinelChannel channel = SentinelChannel::data_port;
  std::vector<std::string> names{};  // of the master; none if there is nothing to show
  bool knows_master = true;          // if not, the master is shown as down
  bool is_cut_off = false;           // it will not learn of the master, so it has to guess
  std::optional<HostPort> source{};  // a standby names its source as the master
  bool offers_replicas = true;
  MemberOffsets offsets{};  // set only for REPLICAS

  [[nodiscard]] bool has_name(std::string_view name) const;
};

[[nodiscard]] SentinelView sentinel_view(SentinelParts& node, ClusterView cluster,
                                         SentinelChannel channel);

// `configured` is the setting `sentinel-master-name`. A data port also answers to "mymaster" and to
// the cluster's name.
[[nodiscard]] std::vector<std::string> master_names(const topology::ClusterMap& map,
                                                    const std::string& configured,
                                                    SentinelChannel channel);

// Returns the members in state `alive` (not down or suspect, for example), except `excluded`.
[[nodiscard]] std::vector<const topology::Member*> living_except(const ClusterView& view,
                                                                 NodeNumber excluded);

}  // namespace quoris::server

// VacantSeeds: the configured seeds at which no member runs, once members have been forgotten, or
// removed by a recovery.
//
// If all seeds returned with empty disks, they would create a second cluster. Members prevent that
// by calling them, as they call a member that is down (seed_bootstrap.h).
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/host_port.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::bus {
struct RefusalReport;
}

namespace quoris::control {

class VacantSeeds {
 public:
  void configure(const std::vector<HostPort>& seeds) { configured_ = seeds; }

  // Returns the seeds to call.
  [[nodiscard]] const std::vector<HostPort>& update(const topology::ClusterMap& map);

  // Returns true if the seed has turned out to be another name of a member, or to belong to a
  // cluster of another name. update() then omits it until the members change.
  [[nodiscard]] bool on_refused(const topology::ClusterMap& map, const bus::RefusalReport& report);

 private:
  std::vector<HostPort> configured_;
  std::vector<HostPort> vacant_;
  std::vector<NodeNumber> members_;  // for which `occupied_` holds
  std::set<std::string> occupied_;
};

}  // namespace quoris::control

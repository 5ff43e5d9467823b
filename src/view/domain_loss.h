// Whether the cluster survives the loss of any one rack, and of any one host.
//
// The cluster survives if the voters and the replicas of every partition keep a majority. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/member/status.h"
#include "cluster/topology/planner.h"

namespace quoris::server {

struct DomainLoss {
  size_t domains = 0;
  std::vector<std::string> fatal{};  // the domains whose loss would break a majority
  bool is_survived = false;
  bool is_unknown = false;  // the answer depends on members that have not identified their host

  [[nodiscard]] std::string_view verdict() const {
    if (is_unknown) return "unknown";
    return is_survived ? "yes" : "no";
  }
};

struct DomainLosses {
  DomainLoss rack{};
  DomainLoss host{};
};

// As the cluster is now: nodes that have failed already do not count towards a majority.
// `details` has one entry per member of the view.
[[nodiscard]] DomainLosses domain_losses(const member::ClusterView& view,
                                         const std::vector<member::MemberDetails>& details);

// Once the plan is complete and all nodes are up.
[[nodiscard]] DomainLosses domain_losses_after(const topology::ClusterMap& map,
                                               const topology::Plan& plan);

// Appends a warning if the planned placement survives the loss of a node, but not that of a rack or
// host. A cluster within a single rack or host gets no warning about it.
void warn_of_domain_loss(const topology::ClusterMap& map, const topology::Plan& plan,
                         std::vector<std::string>& warnings);

}  // namespace quoris::server

// UnfitTimes: adds up for how long each member has been of no use: down, loading, or with a failing
// or full disk. Slowness doesn't count. Only a whole `heal-after` of fitness resets a sum. Pure.
#pragma once

#include <cstdint>
#include <map>

#include "cluster/topology/cluster_map.h"

namespace quoris::control {

class LeaderView;

class UnfitTimes {
 public:
  struct Record {
    uint64_t unfit_us = 0;
    uint64_t fit_us = 0;  // without a break
    uint32_t outages = 0;
    bool is_unfit = false;
  };

  void observe(const topology::ClusterMap& map, const LeaderView& view, uint64_t now_us);

  // REQUIRES: the node was a member at the last observation.
  [[nodiscard]] const Record& of(NodeNumber node) const { return records_.at(node); }

 private:
  std::map<NodeNumber, Record> records_;
  uint64_t observed_us_ = 0;
};

}  // namespace quoris::control

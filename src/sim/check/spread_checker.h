// SpreadChecker: a cluster at rest in three or more racks has its voters and replicas spread.
//
//  - No rack holds half of the voters, if three voters suffice for the replication factor.
//  - With spread-replicas, equal weights, and racks that differ by at most one node, no rack holds
//    more than its even part of a partition's replicas.
//
// In a run with shared hosts, the hosts take the place of the racks.
#pragma once

#include <string>

#include "sim/observer.h"

namespace quoris::sim {

class SpreadChecker final : public Checker {
 public:
  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "spread"; }

  // Describes what is badly spread now, or returns an empty string.
  [[nodiscard]] std::string violation();

 private:
  void on_rest() override;
};

}  // namespace quoris::sim

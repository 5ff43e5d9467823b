// QuarantineChecker: a node enters quarantine only if its files were damaged, restored or cloned.
//
// No crash, power cut, moved volume or upgrade is such a reason. A member that the cluster has
// forgotten passes through quarantine too, and MapChangeChecker judges that.
#pragma once

#include <cstddef>
#include <set>

#include "sim/observer.h"

namespace quoris::sim {

class QuarantineChecker final : public Checker {
 public:
  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "quarantine"; }

 private:
  void on_process(Machine& machine, ProcessEvent event) override;
  void on_restored(Machine& machine, NodeNumber node) override;

  std::set<size_t> restored_;  // by Machine::keyspace(), which changes with an empty disk
};

}  // namespace quoris::sim

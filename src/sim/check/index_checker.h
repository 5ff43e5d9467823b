// IndexChecker: each built index of each node equals one that is built afresh from the node's keys.
//
// It looks at a node every 1.5 s, between two turns. Keys that are marked as changed may
// differ then. At rest, no key may differ, and no index is still building.
#pragma once

#include <cstdint>
#include <map>

#include "sim/observer.h"

namespace quoris::sim {

class IndexChecker final : public Checker {
 public:
  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "index-contents"; }

 private:
  void on_turn(Machine& machine) override;
  void on_rest() override;

  void compare(Machine& machine, bool is_at_rest);

  std::map<size_t, uint64_t> due_us_;  // by machine
};

}  // namespace quoris::sim

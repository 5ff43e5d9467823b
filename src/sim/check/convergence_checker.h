// ConvergenceChecker: a node that is stopped and started again holds what it held.
//
// At the end of a run, when clients are through and the log had its time to become durable, each
// node is killed, later cut off from power, and started again each time; what it has then is
// compared entry by entry, versions included, with what it had; where data is shared, that of the
// whole cluster. Entries with an expiry are left out, and of a hash with field TTLs only the other
// fields are compared. A power cut is not tried under `appendfsync no`, which promises nothing
// about it.
#pragma once

#include <map>
#include <string>

#include "sim/check/contents.h"
#include "sim/observer.h"

namespace quoris::sim {

class ConvergenceChecker final : public Checker {
 public:
  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "convergence"; }

  // Remembers what every node holds.
  void remember();

  // Compares with that. `what` was done to them: "a killed process".
  void compare(std::string_view what);

  struct Value {
    std::string text;  // with the version
    LastingFields lasting;
  };

  using Contents = std::map<std::string, Value>;  // by key

 private:
  void compare_with(const Contents& before, const Contents& now, const std::string& where);

  std::map<size_t, Contents> held_;  // by node
  Contents shared_;                  // of the cluster, where it shares its data
};

}  // namespace quoris::sim

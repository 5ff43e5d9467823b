// FaultFreeScenario: a base class for scenarios that need a settled cluster without faults.
#pragma once

#include <string_view>

#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

class FaultFreeScenario : public ClientScenario {
 public:
  using ClientScenario::ClientScenario;

  void start() final;

 protected:
  // Called when all nodes have joined and no partition moves.
  virtual void begin() = 0;

  // Complains only once, and not about a run to which `--faults` has added faults.
  void fail(std::string_view text);

  void expect_ok(const Reply& reply);

 private:
  [[nodiscard]] bool is_settled();

  unsigned settled_seconds_ = 0;
};

}  // namespace quoris::sim

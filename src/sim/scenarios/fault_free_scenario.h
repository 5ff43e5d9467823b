// FaultFreeScenario: a base class for scenarios that need a settled cluster without faults.
#pragma once

#include <string_view>
#include <utility>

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

  // Runs `step` after exactly this time.
  void after(uint64_t delay_us, Step step) { world().queue().schedule(delay_us, std::move(step)); }

  void expect_ok(const Reply& reply);

 private:
  [[nodiscard]] bool is_settled();

  unsigned settled_seconds_ = 0;
};

// Round trips take long enough for queues to form, and a second is long enough for many of them.
void configure_fault_free(SimRng& rng, SimOptions& options);
// Also fixes the cluster's size and the run's length, unless the command line has.
void configure_fault_free(SimRng& rng, SimOptions& options, size_t nodes, uint64_t seconds);

}  // namespace quoris::sim

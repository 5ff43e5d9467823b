// ConditionReporter: hands a member's own conditions to its health reports, and logs the remedy
// when the node has waited long for a majority or for its admission.
#pragma once

#include <cstdint>
#include <optional>

#include "monitoring/verdict/refill_watch.h"

namespace quoris::server {

struct MonitoringParts;

class ConditionReporter {
 public:
  // Called `hz` times a second with the monotonic time.
  void tick(MonitoringParts& node, uint64_t now_ns);

 private:
  RefillWatch refill_;
  std::optional<uint64_t> advice_due_ns_;  // set while the node waits
};

}  // namespace quoris::server

// The changes of the map by which SENTINEL FAILOVER makes another member the master.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "sentinel/sentinel_view.h"
#include "view/map_changes.h"

namespace quoris::server {

// Either an error reply, or the arguments of change_map().
struct Drill {
  std::string_view refusal{};
  std::vector<ChangeStep> steps{};
  std::function<void(const ChangeDone&)> then{};
};

[[nodiscard]] Drill plan_drill(SentinelParts& node, std::string_view name, SentinelChannel channel);

}  // namespace quoris::server

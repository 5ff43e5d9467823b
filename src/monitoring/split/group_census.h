// Measures the largest key groups in the partitions that this node leads, in the background.
//
// It takes constant memory. The size of a group may be too low by 1/256 of all groups together.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/key_layout.h"

namespace quoris::server {

struct NodeView;

struct GroupSize {
  std::string name{};  // a long one is cut
  uint64_t bytes = 0;
  uint64_t unevictable = 0;

  static constexpr FieldList<&GroupSize::name, &GroupSize::bytes, &GroupSize::unevictable>
      kFields{};
};

struct CensusRequest {
  KeyLayout layout{};
  // After this time the sizes are extrapolated from the keys that have been seen.
  uint64_t time_limit_us = std::numeric_limits<uint64_t>::max();
  // Gets up to 256 groups, the largest first. It is never called from inside start_census().
  std::function<void(std::vector<GroupSize>)> done{};
};

// Dropping the result cancels the census. REQUIRES: the node serves replicated data.
[[nodiscard]] std::shared_ptr<void> start_census(NodeView& node, CensusRequest request);

}  // namespace quoris::server

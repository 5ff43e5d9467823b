// FormerMembers: remembers recently removed nodes, so that the leader refuses their late joins.
//
// Several members forward a new node's join request to the leader. One that arrives after the node
// has joined and left would add a member that never comes up. A node that was removed before it
// learnt of its admission sends the same request, so the refusal is temporary.
//
// Limits: kRememberedMax. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::control {

class FormerMembers {
 public:
  static constexpr size_t kRememberedMax = 64;

  void add(const topology::Member& member);

  // Whether the request comes from a former member's process. That holds for `duration_us` from the
  // first such request, which must exceed the time that a forwarded request can be under way.
  [[nodiscard]] bool refuses(const topology::Newcomer& newcomer, uint64_t now_us,
                             uint64_t duration_us);

 private:
  struct Former {
    std::string identity;
    BootNumber boot{0};
    std::optional<uint64_t> refused_until_us{};
  };

  std::deque<Former> formers_;  // the newest first
};

}  // namespace quoris::control

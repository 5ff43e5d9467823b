// The state of a member's search indexes, which ranks it as a primary. Gossip carries it.
// Source: docs/internals/search.md, "Readiness and primaries".
#pragma once

#include <cstdint>
#include <functional>

#include "base/ids.h"

namespace quoris::topology {

// From best to worst. The values are on the wire, in two bits.
enum class IndexState : uint8_t {
  current,
  behind,    // queries on some index wait, or are slow
  failed,    // queries on some index fail
  starting,  // it still catches up after a start or refill, which concerns all indexes
};

// If it is empty, all members rank equally.
using IndexStates = std::function<IndexState(NodeNumber)>;

// Returns true if `giver` may transfer a partition to `receiver` only for balance.
[[nodiscard]] constexpr bool allows_balancing(IndexState giver, IndexState receiver) {
  return receiver != IndexState::starting && receiver <= giver;
}

// Returns true if queries gain enough to justify a transfer. Lag alone never does, because it
// follows the load. A receiver that is behind may be retrying the build that failed at the giver.
[[nodiscard]] constexpr bool justifies_transfer(IndexState giver, IndexState receiver) {
  if (giver == IndexState::starting) return receiver < giver;
  return giver == IndexState::failed && receiver == IndexState::current;
}

}  // namespace quoris::topology

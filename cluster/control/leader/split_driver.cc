#include "cluster/control/leader/split_driver.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"

namespace quoris::control {

namespace {

// Preparing delays no client, but it keeps new nodes out. This is enough for a billion keys.
constexpr uint64_t kSplitPreparationMaxUs = 3600 * uint64_t{kUsPerSecond};

// Each timeout has paused the clients, so the delay doubles, up to about a minute.
uint64_t split_backoff_us(const topology::SplitState& state) {
  if (state.failures == 0 || QUORIS_PLANTED("split: it is retried without backoff")) return 0;
  return uint64_t{kUsPerSecond} << std::min(state.timeouts, 6U);
}

}  // namespace

std::optional<topology::MapChange> SplitDriver::decide(const topology::ClusterMap& map,
                                                       bool are_members_ready, uint64_t now_us) {
  const topology::SplitState state = topology::split_state(map);
  if (std::exchange(phase_, state.since) != state.since) phase_began_us_ = now_us;
  const uint64_t elapsed_us = now_us - phase_began_us_;
  if (state.phase == topology::SplitPhase::none) {
    const bool begins = are_members_ready && elapsed_us >= split_backoff_us(state) &&
                        topology::is_split_imminent(map);
    if (!begins) return std::nullopt;
    return topology::BeginSplit{.since = state.since, .is_automatic = true};
  }
  const uint64_t limit_us = state.holds_commands() ? state.patience_us() : kSplitPreparationMaxUs;
  if (elapsed_us < limit_us || QUORIS_PLANTED("split: a stalled attempt is never ended")) {
    return std::nullopt;
  }
  return topology::AbortSplit{.since = state.since};
}

}  // namespace quoris::control

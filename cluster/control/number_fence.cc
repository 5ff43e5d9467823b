#include "cluster/control/number_fence.h"

#include <algorithm>

#include "base/planted.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::control {

void NumberFence::run(LogIndex snapshot, bool is_raft_durable) {
  // Exceeds a lease, and the time in which all tables drop the entries of a former member.
  constexpr uint64_t kQuarantineUs = 2'500'000;
  const uint64_t now_us = context_.now_us();
  const uint64_t elapsed_us = now_us - std::exchange(ran_us_, now_us);
  if (!topology::reuses_numbers(context_.map) || is_confirming_) return;
  const topology::NumberPool pool = topology::number_pool(context_.map);
  if (!topology::contains(pool.awaited, context_.self.number)) return;
  if (!QUORIS_PLANTED("control: a retirement is confirmed at once")) {
    if (std::exchange(retired_at_, pool.retired_at) != pool.retired_at) waited_us_ = 0;
    if (snapshot < retired_at_) return;
    // Time in which the process was frozen or busy does not count.
    waited_us_ += std::min(elapsed_us, context_.options.lease_renew_us);
    if (waited_us_ < kQuarantineUs || !is_raft_durable) return;
  }
  is_confirming_ = true;
  propose_(
      topology::ConfirmRetirement{.number = context_.self.number, .generation = pool.generation},
      [this](const ProposalResult& /*result*/) { is_confirming_ = false; });
}

}  // namespace quoris::control

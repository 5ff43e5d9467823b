#include "cluster/data/primary/transfer.h"

#include <algorithm>
#include <vector>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/watcher.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/stranded_moves.h"

namespace quoris::data {

void Transfer::pause() {
  pause_until_us_ = context_.now_us() + context_.with_fsyncs(member::timing().transfer_pause_us);
  is_pausing_ = true;
}

bool Transfer::end_expired_pause() {
  if (!is_pausing_ || context_.now_us() <= pause_until_us_) return false;
  QUORIS_REACHED("data: a handover times out");
  is_pausing_ = false;
  return true;
}

void Transfer::hand_over(NodeNumber to) {
  if (is_pausing_) return;
  if (pause_until_us_ != 0 &&
      context_.now_us() < pause_until_us_ + member::timing().transfer_retry_us)
    return;
  // Transferring to an out-of-sync replica would stall the partition until it has caught up.
  if (!progress_.has_in_sync(to)) return;
  pause();
  hands_over_ = true;
  advance_handover();
}

void Transfer::advance() {
  advance_move();
  advance_handover();
}

bool Transfer::awaits_vote(uint64_t until_us) const {
  return locks_.awaits_vote() && context_.now_us() < until_us &&
         !QUORIS_PLANTED("transactions: a transfer ignores locks");
}

void Transfer::advance_handover() {
  // Hand over only when a quorum has every answered write: a write at ONE may exist only here.
  if (!hands_over_ || !gate_.empty() || !progress_.is_on_quorum(gate_.answered())) return;
  // The second half of the pause is left for the map change.
  const uint64_t until_us =
      pause_until_us_ - context_.with_fsyncs(member::timing().transfer_pause_us) / 2;
  if (awaits_vote(until_us)) return;
  // If the next primary missed a change, this node would need a Merkle resync. The outcome of a
  // prepared batch will be one, and no reply waits for those of background work.
  if (locks_.is_held() && !locks_.awaits_vote() && context_.now_us() < until_us &&
      !QUORIS_PLANTED("transactions: a handover ignores a prepare record"))
    return;
  if (!progress_.is_on_quorum(progress_.newest()) && context_.now_us() < until_us &&
      !QUORIS_PLANTED("data: a handover leaves background changes behind"))
    return;
  hands_over_ = false;
  const auto& report_drained = context_.parts().report_drained;
  if (is_pausing_ && report_drained) report_drained(index_, entry_.epoch);
}

void Transfer::advance_move() {
  if (!awaits_move_) return;
  const bool is_slowed = progress_.first() > 0 && is_slow_move(entry_);
  if (is_slowed && context_.now_us() < progress_.began_us() + kSlowMoveUs) return;
  const auto has = [this](uint64_t count) {
    return [this, count](NodeNumber node) { return progress_.has_acknowledged(node, count); };
  };
  const std::vector<NodeNumber> awaited = topology::awaited_replicas(context_.map(), entry_);
  if (!std::ranges::all_of(awaited, has(progress_.first()))) return;
  progress_.count_newcomers();
  const bool have_all = is_majority(awaited, has(gate_.answered())) ||
                        QUORIS_PLANTED("data: a move ends before newcomers have what was answered");
  if (!have_all) return;
  // Pause only if the primary changes. Otherwise pending replies carry over into the next epoch.
  if (!topology::contains(entry_.future, context_.self())) {
    if (move_ready_us_ == 0) move_ready_us_ = context_.now_us();
    if (awaits_vote(move_ready_us_ + context_.timeouts().request_us)) return;
    if (pause_until_us_ == 0) pause();
    if (is_pausing_ && !gate_.empty()) return;
  }
  QUORIS_INVARIANT(progress_.do_newcomers_count());
  awaits_move_ = false;
  if (Watcher::installed != nullptr) Watcher::installed->on_move_complete(index_, entry_);
  context_.parts().report_move(index_, entry_.epoch);
}

}  // namespace quoris::data

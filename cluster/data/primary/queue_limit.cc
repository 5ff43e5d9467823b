#include "cluster/data/primary/queue_limit.h"

#include "base/fault_point.h"
#include "base/planted.h"
#include "base/units.h"

namespace quoris::data {

bool QueueLimit::admit(NodeNumber from, const Request& request, Size queued) {
  const size_t requests_max = QUORIS_LIMIT("overload: tiny queues", limit_.requests, 4);
  if (queued.requests < requests_max && queued.bytes < limit_.bytes) return true;
  const bool is_oldest = request.retry && request.retry->first == request.id &&
                         !QUORIS_PLANTED("overload: a full queue has no reserve");
  if (is_oldest && is_below(queued, kReserveFactor)) return true;
  note_refused(from, request);
  return false;
}

void QueueLimit::note_refused(NodeNumber from, const Request& request) {
  QUORIS_REACHED("data: a full queue refuses a request");
  if (!request.retry || QUORIS_PLANTED("overload: a request overtakes a refused one")) return;
  idle_seconds_ = 0;
  refused_[{from, request.retry->connection}] = request.id;
  if (refused_.size() <= 2 * pruned_size_) return;
  std::erase_if(refused_, [from, floor = request.retry->floor](const auto& one) {
    return one.first.first == from && one.second < floor;
  });
  pruned_size_ = refused_.size();
}

bool QueueLimit::check_order(NodeNumber from, const Request& request) {
  if (!request.retry) return false;
  const auto found = refused_.find({from, request.retry->connection});
  if (found == refused_.end() || request.id < found->second) return false;
  const bool is_back_or_ended = request.id == found->second || request.retry->first > found->second;
  if (is_back_or_ended) refused_.erase(found);
  idle_seconds_ = 0;
  return !is_back_or_ended;
}

void QueueLimit::forget(NodeNumber node) {
  std::erase_if(refused_, [node](const auto& one) { return one.first.first == node; });
}

void QueueLimit::age(uint64_t idle_us) {
  if (refused_.empty() || ++idle_seconds_ < idle_us / kUsPerSecond) return;
  refused_.clear();
  pruned_size_ = 0;
}

}  // namespace quoris::data

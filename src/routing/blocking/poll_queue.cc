#include "routing/blocking/poll_queue.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace quoris::server {

namespace {

bool is_same_generation(const WaitStamp& one, const WaitStamp& other) {
  return one.boot == other.boot && one.generation == other.generation;
}

}  // namespace

void PollQueue::add(NodeNumber primary, WaitKeyView key) {
  Primary& own = primaries_[primary];
  const auto [added, is_new] = own.keys.insert({key.db, std::string(key.name), key.type});
  if (!is_new) return;
  own.order.push_back(added);
  ++size_;
}

std::optional<WaitKey> PollQueue::take() {
  for (auto& [number, primary] : primaries_) {
    if (!primary.is_ready()) continue;
    WaitKey key = std::move(primary.keys.extract(primary.order.front()).value());
    primary.order.pop_front();
    --size_;
    return key;
  }
  return std::nullopt;
}

bool PollQueue::has_work() const {
  return size_ > 0 &&
         std::ranges::any_of(primaries_, [](const auto& one) { return one.second.is_ready(); });
}

bool PollQueue::has_room(NodeNumber primary) const {
  const auto found = primaries_.find(primary);
  return found == primaries_.end() || found->second.in_flight < kWindow;
}

void PollQueue::note_notice(const WaitStamp& stamp) {
  WaitStamp& known = primaries_[stamp.primary].known;
  if (is_same_generation(known, stamp) &&
      (stamp.notices == known.notices + 1 || QUORIS_PLANTED("waits: a later notice hides a gap"))) {
    known.notices = stamp.notices;
  }
}

bool PollQueue::is_confirmed_by(const WaitStamp& stamp) {
  WaitStamp& known = primaries_[stamp.primary].known;
  const bool is_current = is_same_generation(known, stamp) ||
                          (known.generation != 0 && QUORIS_PLANTED("waits: a lease never ends"));
  if (is_current && stamp.notices <= known.notices) return true;
  known = stamp;
  return false;
}

}  // namespace quoris::server

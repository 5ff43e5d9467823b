#include "server/exec/tracking/tracked_keys.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quoris::server {

void TrackedKeys::add(std::string_view key, SessionId reader) {
  auto found = keys_.find(key);
  if (found == keys_.end()) {
    found = keys_.emplace(key, Readers{.sessions = {}, .place = places_.size()}).first;
    places_.push_back(&*found);
  }
  std::vector<SessionId>& sessions = found->second.sessions;
  const auto place = std::ranges::lower_bound(sessions, reader);
  if (place != sessions.end() && *place == reader) return;
  sessions.insert(place, reader);
  ++items_;
}

std::vector<SessionId> TrackedKeys::take(std::string_view key) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return {};
  const Readers readers = std::move(found->second);
  items_ -= readers.sessions.size();
  places_.back()->second.place = readers.place;
  places_[readers.place] = places_.back();
  places_.pop_back();
  keys_.erase(found);
  return readers.sessions;
}

std::string_view TrackedKeys::any(Rng& rng) const {
  QUORIS_ASSERT(!places_.empty());
  return places_[rng.below(places_.size())]->first;
}

void TrackedKeys::clear() {
  keys_.clear();
  places_.clear();
  items_ = 0;
}

}  // namespace quoris::server

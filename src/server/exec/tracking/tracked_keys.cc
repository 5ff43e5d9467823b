#include "server/exec/tracking/tracked_keys.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "store/keyspace/size_class.h"

namespace quoris::server {

size_t TrackedKeys::memory_of(const Keys::value_type& entry) {
  using store::allocator_size_class;
  // A node of the map also has a link and a hash. A short key lies within its string.
  const auto& [key, readers] = entry;
  const size_t sessions = readers.sessions.capacity() * sizeof(SessionId);
  return allocator_size_class(sizeof entry + 2 * sizeof(void*)) +
         (key.size() < sizeof(std::string) / 2 ? 0 : allocator_size_class(key.size() + 1)) +
         (sessions == 0 ? 0 : allocator_size_class(sessions));
}

void TrackedKeys::add(std::string_view key, SessionId reader) {
  auto found = keys_.find(key);
  if (found == keys_.end()) {
    found = keys_.emplace(key, Readers{.sessions = {}, .place = places_.size()}).first;
    places_.push_back(&*found);
    entry_bytes_ += memory_of(*found);
  }
  std::vector<SessionId>& sessions = found->second.sessions;
  const auto place = std::ranges::lower_bound(sessions, reader);
  if (place != sessions.end() && *place == reader) return;
  entry_bytes_ -= memory_of(*found);
  sessions.insert(place, reader);
  entry_bytes_ += memory_of(*found);
  ++items_;
  ++added_;
}

std::vector<SessionId> TrackedKeys::take(std::string_view key) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return {};
  entry_bytes_ -= memory_of(*found);
  const Readers readers = std::move(found->second);
  items_ -= readers.sessions.size();
  places_.back()->second.place = readers.place;
  places_[readers.place] = places_.back();
  places_.pop_back();
  keys_.erase(found);
  if (constexpr size_t kKeptPlaces = 1024; places_.capacity() > 8 * places_.size() + kKeptPlaces) {
    places_.shrink_to_fit();
    keys_.rehash(0);
  }
  return readers.sessions;
}

std::string_view TrackedKeys::any(Rng& rng) const {
  QUORIS_ASSERT(!places_.empty());
  return places_[rng.below(places_.size())]->first;
}

// A pass goes downwards, because take() moves only the last key, and only to a lower place.
void TrackedKeys::sweep(size_t items, const std::function<bool(SessionId)>& is_closed) {
  // A key is checked whole, and later calls pay for the excess.
  sweep_credit_ = std::min<int64_t>(sweep_credit_, 0) +
                  static_cast<int64_t>(items + 2 * std::exchange(added_, 0));
  unswept_ = std::min(unswept_, places_.size());
  if (unswept_ == 0 && std::exchange(needs_sweep_, false)) unswept_ = places_.size();
  while (unswept_ > 0 && sweep_credit_ > 0) {
    auto& [key, readers] = *places_[--unswept_];
    sweep_credit_ -= std::ssize(readers.sessions);
    items_ -= std::erase_if(readers.sessions, std::cref(is_closed));
    if (readers.sessions.empty()) {
      static_cast<void>(take(key));
    } else if (readers.sessions.size() < readers.sessions.capacity() / 4) {
      entry_bytes_ -= memory_of(*places_[unswept_]);
      readers.sessions.shrink_to_fit();
      entry_bytes_ += memory_of(*places_[unswept_]);
    }
  }
}

void TrackedKeys::clear() {
  keys_.clear();
  keys_.rehash(0);
  places_.clear();
  places_.shrink_to_fit();
  items_ = 0;
  entry_bytes_ = 0;
}

}  // namespace quoris::server

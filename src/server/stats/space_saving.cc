#include "server/stats/space_saving.h"

#include <algorithm>

#include "base/assert.h"
#include "base/hash.h"
#include "server/stats/slowlog.h"

namespace quoris::server {

namespace {

// Two keys with one hash would count as one, and be shown as the first of them.
constexpr HashSecret kHashSecret{.seed = 0x686F746B657973};

}  // namespace

// Its place; the number of places taken if it has none.
size_t SpaceSaving::place_of(uint64_t hash) const {
  const auto end = hashes_.begin() + static_cast<ptrdiff_t>(uses_.size());
  return static_cast<size_t>(std::find(hashes_.begin(), end, hash) - hashes_.begin());
}

size_t SpaceSaving::lowest_place() {
  while (next_lowest_ < kPlaces && counts_[next_lowest_] != lowest_) ++next_lowest_;
  if (next_lowest_ < kPlaces) return next_lowest_;
  lowest_ = std::ranges::min(counts_);
  next_lowest_ = static_cast<size_t>(std::ranges::find(counts_, lowest_) - counts_.begin());
  return next_lowest_;
}

void SpaceSaving::add(std::string_view key, uint64_t times, bool is_write) {
  QUORIS_ASSERT(times > 0);
  const uint64_t hash = hash_bytes(key, kHashSecret);
  size_t place = place_of(hash);
  if (place == uses_.size()) {
    if (place == kPlaces) {
      place = lowest_place();
    } else {
      uses_.emplace_back();
      counts_[place] = 0;
    }
    hashes_[place] = hash;
    uses_[place] = {.key = Slowlog::shortened(key)};
  }
  counts_[place] += times;
  (is_write ? uses_[place].writes : uses_[place].reads) += times;
}

}  // namespace quoris::server

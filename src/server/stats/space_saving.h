// SpaceSaving: the most frequent keys of a stream, in bounded memory.
//
// A key that is not counted yet takes the place of the one with the lowest count, and goes on from
// that. So every key that makes up more than 1/kPlaces of the stream has a place in the end. What
// is told of a key is what came since it got its place: never more than there was.
//
// Keys are compared by a hash, and kept as SLOWLOG shows them: long ones are cut.
// Invariant: a place is free only while all behind it are.
// Pure. Source: Metwally, Agrawal, El Abbadi, "Efficient Computation of Frequent and Top-k
// Elements in Data Streams" (ICDT 2005), section 3.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"

namespace quoris::server {

// How often a key was read and written.
struct KeyUse {
  std::string key;
  uint64_t reads = 0;
  uint64_t writes = 0;

  [[nodiscard]] uint64_t total() const { return reads + writes; }

  static constexpr FieldList<&KeyUse::key, &KeyUse::reads, &KeyUse::writes> kFields{};
};

class SpaceSaving {
 public:
  // More: keys that are less frequent are told, and each step looks at more places.
  static constexpr size_t kPlaces = 256;

  // The key came `times` more. REQUIRES: times > 0.
  void add(std::string_view key, uint64_t times, bool is_write);

  [[nodiscard]] const std::vector<KeyUse>& uses() const { return uses_; }

  void clear() {
    uses_.clear();
    next_lowest_ = kPlaces;
  }

 private:
  [[nodiscard]] size_t place_of(uint64_t hash) const;
  // Returns the first place with the lowest count. REQUIRES: all places are taken.
  [[nodiscard]] size_t lowest_place();

  std::array<uint64_t, kPlaces> hashes_ = {};
  std::array<uint64_t, kPlaces> counts_ = {};
  std::vector<KeyUse> uses_;  // at the same places
  // No count is below `lowest_`, and all before `next_lowest_` are above it, as counts only grow.
  uint64_t lowest_ = 0;
  size_t next_lowest_ = kPlaces;
};

}  // namespace quoris::server

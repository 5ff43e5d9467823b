// NameBatch: what is known in advance about many members or fields that are added at once.
//
// A packed block is searched for each new name, which is quadratic, and a table that grows step by
// step moves each item several times. Counting the distinct names first avoids both. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

#include "base/breath.h"
#include "base/hash.h"
#include "base/text.h"
#include "store/entry.h"

namespace quoris::store {

struct NameBatch {
  // Fewer names are not worth counting.
  static constexpr size_t kNamesMin = 32;

  size_t distinct = 0;  // 0: nothing is known
  bool has_no_repeats = false;
  // The number of items to reserve a table for. It is 0 if the hashes lie in a narrow range, as in
  // a page of a scan: a reserved table would be empty elsewhere.
  size_t reservation = 0;
};

// `name_at(index)` returns a StringView.
template <class NameAt>
[[nodiscard]] NameBatch count_names(size_t count, const NameAt& name_at, HashSecret secret,
                                    Breath& breath) {
  // Linear probing. A slot has the top bits of a hash, then the name's index plus one.
  constexpr uint64_t kIndexMask = (uint64_t{1} << 40) - 1;
  constexpr uint64_t kHashMax = std::numeric_limits<uint64_t>::max();
  std::vector<uint64_t> slots(count + count / 2 + 1);
  NameBatch batch;
  uint64_t lowest = kHashMax;
  uint64_t highest = 0;
  char digits[2][kInt64TextMax + 1];
  for (size_t i = 0; i < count; ++i) {
    breath.work();
    const std::string_view name = name_at(i).text(digits[0]);
    const uint64_t hash = hash_bytes(name, secret);
    lowest = std::min(lowest, hash);
    highest = std::max(highest, hash);
    const auto holds_name = [&](uint64_t slot) {
      return (slot ^ hash) <= kIndexMask &&
             name_at((slot & kIndexMask) - 1).text(digits[1]) == name;
    };
    size_t at = (hash & kIndexMask) % slots.size();
    while (slots[at] != 0 && !holds_name(slots[at])) at = at + 1 < slots.size() ? at + 1 : 0;
    if (slots[at] != 0) continue;
    slots[at] = (hash & ~kIndexMask) | (i + 1);
    ++batch.distinct;
  }
  batch.has_no_repeats = batch.distinct == count;
  if (highest - lowest >= kHashMax - kHashMax / 8) batch.reservation = batch.distinct;
  return batch;
}

// The same, or an empty batch if knowing it would not speed up adding the names to this entry.
template <class NameAt>
[[nodiscard]] NameBatch batch_for(const Entry& entry, size_t count, const NameAt& name_at,
                                  HashSecret secret, Breath& breath) {
  if (count < NameBatch::kNamesMin || entry.is_large()) [[likely]]
    return {};
  return count_names(count, name_at, secret, breath);
}

}  // namespace quoris::store

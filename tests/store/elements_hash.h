// Compares large collections quickly. Unoptimised tests take long to copy and sort their elements.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "store/collections/elements.h"
#include "store/collections/hash/hash_value.h"
#include "store/collections/packed.h"

namespace quoris::store::testing {

// Extends a hash by a number. The order of the numbers matters.
inline uint64_t chained(uint64_t hash, uint64_t number) {
  hash = (hash + number + 1) * 0xBF58476D1CE4E5B9;
  hash = (hash ^ (hash >> 31)) * 0x94D049BB133111EB;
  return hash ^ (hash >> 29);
}

// Hashes the elements as texts. The order of the members of a set, or of the fields of a hash,
// doesn't matter. This is independent of content_hash(), which is itself under test.
inline uint64_t elements_hash(const Entry& entry) {
  size_t each = entry.type() == Type::set ? 1 : 0;  // elements per unordered item
  if (entry.type() == Type::hash) each = elements_of_field(entry.encoding());
  uint64_t sum = 0;
  uint64_t chain = 0;
  size_t count = 0;
  char digits[21];
  for_each_piece(entry, 1000, [&](std::string_view elements, size_t) {
    packed::for_each_element(elements, [&](const StringView& element) {
      chain = chained(chain, std::hash<std::string_view>{}(element.text(digits)));
      if (++count != each) return;
      sum += chain;
      chain = 0;
      count = 0;
    });
  });
  return sum + chain;
}

}  // namespace quoris::store::testing

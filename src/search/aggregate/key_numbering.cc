#include "search/aggregate/key_numbering.h"

#include <algorithm>
#include <limits>

namespace quoris::search {

size_t KeyNumbering::number(std::string_view key, RowContext& context) {
  constexpr unsigned kTableBits = 6;
  constexpr size_t kStepsToNumberKey = 10;
  context.steps += kStepsToNumberKey;
  context.touch(key.size());
  tables_.resize(size_t{1} << kTableBits);
  const uint64_t hash = hash_bytes(key, secret_);
  const auto low = static_cast<uint32_t>(hash);
  Table& table = tables_[hash >> (64 - kTableBits)];
  if (4 * table.size >= 3 * table.buckets.size() && !grow(table, context)) return 0;
  const size_t mask = table.buckets.size() - 1;
  size_t at = low & mask;
  for (; table.buckets[at].number_plus_one != 0; at = (at + 1) & mask) {
    const size_t found = table.buckets[at].number_plus_one - 1;
    if (table.buckets[at].hash == low && keys_[found] == key) return found;
  }
  const bool has_number = keys_.size() < std::numeric_limits<uint32_t>::max();
  if (!context.check_memory(has_number && charge_.add(sizeof(std::string_view)))) return 0;
  keys_.push_back(context.copy(bytes_, key));
  table.buckets[at] = {.hash = low, .number_plus_one = static_cast<uint32_t>(keys_.size())};
  ++table.size;
  return keys_.size() - 1;
}

bool KeyNumbering::grow(Table& table, RowContext& context) {
  const size_t count = std::max<size_t>(8, 2 * table.buckets.size());
  if (!context.check_memory(charge_.add((count - table.buckets.size()) * sizeof(Bucket))))
    return false;
  context.steps += count;
  for (const Bucket& bucket : std::exchange(table.buckets, std::vector<Bucket>(count))) {
    if (bucket.number_plus_one == 0) continue;
    size_t at = bucket.hash & (count - 1);
    while (table.buckets[at].number_plus_one != 0) at = (at + 1) & (count - 1);
    table.buckets[at] = bucket;
  }
  return true;
}

}  // namespace quoris::search

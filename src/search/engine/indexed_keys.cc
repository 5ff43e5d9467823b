#include "search/engine/indexed_keys.h"

namespace quoris::search {

size_t IndexedKeys::size() const {
  size_t count = 0;
  for (size_t i = 0; i < partitions(); ++i) count += keyspace(i).size();
  return count;
}

size_t IndexedKeys::memory() const {
  size_t bytes = 0;
  for (size_t i = 0; i < partitions(); ++i) bytes += keyspace(i).memory();
  return bytes;
}

store::Entry* IndexedKeys::find(std::string_view key, Slot slot) const {
  store::Keyspace& holder = keyspace(partition_of(slot));
  return holder.find(holder.hashed(key));
}

store::Entry* IndexedKeys::find(std::string_view key) const {
  return find(key, partitions() == 1 ? Slot{} : store_.key_layout().slot_of(key));
}

uint64_t IndexedKeys::scan(size_t partition, uint64_t cursor, const Schema& schema, Work& work,
                           const std::function<void(const store::Entry&)>& visit) const {
  return scan(partition, cursor, work, [&](const store::Entry& entry) {
    work.spend(schema.prefixes.size());
    if (schema.covers(entry.key())) visit(entry);
  });
}

uint64_t IndexedKeys::scan(size_t partition, uint64_t cursor, Work& work,
                           const std::function<void(const store::Entry&)>& visit) const {
  constexpr size_t kStepsPerCacheMiss = 10;
  work.spend(kStepsPerCacheMiss);
  return keyspace(partition).scan(cursor, 1, [&](const store::Entry& entry) {
    work.spend(kStepsPerCacheMiss);
    store_.breath().work();
    visit(entry);
  });
}

double IndexedKeys::fraction_before(uint64_t cursor) {
  return static_cast<double>(cursor) /
         static_cast<double>(uint64_t{1} << store::Dictionary::kPositionBits);
}

}  // namespace quoris::search

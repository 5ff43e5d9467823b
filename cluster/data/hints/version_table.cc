#include "cluster/data/hints/version_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quoris::data {

size_t VersionTable::index_of(uint64_t hash) const {
  size_t index = (hash >> 32) * slots_.size() >> 32;
  while (slots_[index].version != 0 && slots_[index].hash != hash) {
    if (++index == slots_.size()) index = 0;
  }
  return index;
}

bool VersionTable::raise(uint64_t hash, uint64_t version) {
  if (version == 0) return false;
  reserve(size_ + 1);
  KeyVersion& slot = slots_[index_of(hash)];
  const bool is_new = slot.version == 0;
  slot = {.hash = hash, .version = std::max(slot.version, version)};
  if (is_new) ++size_;
  return is_new;
}

uint64_t VersionTable::find(uint64_t hash) const {
  return slots_.empty() ? 0 : slots_[index_of(hash)].version;
}

size_t VersionTable::drop_until(uint64_t version) {
  const auto kept = static_cast<size_t>(std::ranges::count_if(
      slots_, [version](const KeyVersion& slot) { return slot.version > version; }));
  const size_t dropped = size_ - kept;
  if (dropped > 0) rebuild(kept, version);
  size_ = kept;
  return dropped;
}

void VersionTable::reserve(size_t count) {
  if (count * 5 > slots_.size() * 4) rebuild(count, 0);
}

void VersionTable::rebuild(size_t count, uint64_t version) {
  const std::vector<KeyVersion> old = std::exchange(slots_, std::vector<KeyVersion>(count * 5 / 2));
  for (const KeyVersion& slot : old) {
    if (slot.version > version) slots_[index_of(slot.hash)] = slot;
  }
}

std::vector<KeyVersion> VersionTable::sorted() const {
  std::vector<KeyVersion> entries;
  entries.reserve(size_);
  // An insertion sort, because an entry is out of order only within its run of occupied slots.
  for (const KeyVersion& slot : slots_) {
    if (slot.version == 0) continue;
    size_t index = entries.size();
    entries.push_back(slot);
    for (; index > 0 && entries[index - 1].hash > slot.hash; --index) {
      entries[index] = entries[index - 1];
    }
    entries[index] = slot;
  }
  return entries;
}

uint64_t VersionTable::median_version() const {
  std::vector<uint64_t> versions;
  versions.reserve(size_);
  for (const KeyVersion& slot : slots_) {
    if (slot.version != 0) versions.push_back(slot.version);
  }
  const auto middle = versions.begin() + std::ssize(versions) / 2;
  std::ranges::nth_element(versions, middle);
  return *middle;
}

}  // namespace quoris::data

#include "cluster/data/leaf_in_parts.h"

#include <algorithm>
#include <utility>

namespace quoris::data {

namespace {

// A value whose transfer has restarted more often than this is sent in one piece.
constexpr size_t kStartsMax = 2;

}  // namespace

store::ValueParts& LeafInParts::parts_of(const store::Entry& entry) {
  const auto known = std::ranges::find(values_, entry.key(), &store::ValueParts::key);
  if (known != values_.end()) return *known;
  return values_.emplace_back(static_cast<DbIndex>(raw(partition_)), entry);
}

void LeafInParts::on_change(std::span<const store::Mutation> batch) {
  for (const store::Mutation& mutation : batch) {
    // A flush makes the receiver start a new resync, so drop the partly sent values.
    if (mutation.kind == store::MutationKind::flush) values_.clear();
    const auto value = std::ranges::find(values_, mutation.key, &store::ValueParts::key);
    if (value == values_.end() || value->change(mutation, writes_)) continue;
    if (value->told() != store::kNoVersion) {
      writes_.emit({.kind = store::MutationKind::remove,
                    .db = mutation.db,
                    .version = mutation.version,
                    .key = mutation.key,
                    .value = {}});
    }
    values_.erase(value);
  }
}

bool LeafInParts::fill(const Sizes& sizes, LeafValues& values) {
  const ReplicaStore::LeafDifference differing =
      replica_store_.difference(partition_, bits_, there_);
  // A key's removal must precede the first part of the value that replaces it.
  for (const uint64_t key : differing.removed) {
    if (removed_.insert(key).second) values.removed.push_back(key);
  }
  elements_ = 0;
  std::vector<const store::Entry*> short_ones;
  bool is_through = true;
  for (const store::Entry* const entry : differing.lacking) {
    if (!store::ValueParts::is_longer(*entry, sizes.value)) {
      short_ones.push_back(entry);
      continue;
    }
    store::ValueParts& value = parts_of(*entry);
    if (value.starts() > kStartsMax) {
      short_ones.push_back(entry);
      continue;
    }
    if (!value.is_through(*entry)) {
      // Send at least half a message of the value, so that changes cannot stall its transfer.
      const size_t room = sizes.bytes - std::min(sizes.bytes, batch_.size());
      const size_t before = value.elements();
      value.tell(*entry, std::max(room, sizes.bytes / 2), writes_);
      elements_ += value.elements() - before;
    }
    is_through = value.is_through(*entry);
    if (!is_through) break;
  }
  if (is_through) {
    for (const store::Entry* const entry : short_ones) {
      writes_.add(*entry, static_cast<DbIndex>(raw(partition_)), entry->version());
    }
    keys_ = differing.lacking.size();
  }
  values.batch = std::exchange(batch_, {});
  writes_.restart();
  return is_through;
}

size_t LeafInParts::pending() const {
  size_t bytes = batch_.size();
  for (const store::ValueParts& value : values_) bytes += value.pending();
  return bytes;
}

}  // namespace quoris::data

#include "cluster/data/resync/leaf_in_parts.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "store/write/renames.h"

namespace quoris::data {

std::vector<store::ValueParts>::iterator LeafInParts::find(DbIndex db, std::string_view key) {
  return std::ranges::find_if(
      values_, [&](const store::ValueParts& one) { return one.db() == db && one.key() == key; });
}

store::ValueParts& LeafInParts::parts_of(DbIndex db, const store::Entry& entry) {
  const auto known = find(db, entry.key());
  if (known != values_.end()) return *known;
  return values_.emplace_back(db, entry);
}

bool LeafInParts::goes_in_parts(DbIndex db, const store::Entry& entry, size_t value_bytes) {
  if (!store::ValueParts::is_longer(entry, value_bytes) || renames_ > kStartsMax) return false;
  // A string that clients keep overwriting would never arrive in parts.
  const auto overwrites = overwrites_.find({db, std::string(entry.key())});
  if (overwrites != overwrites_.end() && overwrites->second > kStartsMax) return false;
  return parts_of(db, entry).starts() <= kStartsMax;
}

// The flush reaches the receiver before the next message, and removes the parts that were sent.
void LeafInParts::on_flush(DbIndex db) {
  std::erase_if(values_, [db](const store::ValueParts& value) { return value.db() == db; });
  if (batch_.empty()) return;
  const std::string queued = std::exchange(batch_, {});
  writes_.restart();
  std::vector<store::Mutation> mutations;
  const bool is_decoded = persistence::decode_batches(queued, mutations);
  QUORIS_ASSERT(is_decoded);
  for (const store::Mutation& mutation : mutations) {
    if (mutation.db != db) writes_.emit(mutation);
  }
}

void LeafInParts::on_change(std::span<const store::Mutation> batch) {
  for (const store::Mutation& mutation : batch) {
    if (mutation.kind == store::MutationKind::flush) on_flush(mutation.db);
    const auto value = find(mutation.db, mutation.key);
    if (value == values_.end() || value->change(mutation, writes_)) continue;
    if (value->told() != store::kNoVersion) {
      writes_.emit({.kind = store::MutationKind::remove,
                    .db = mutation.db,
                    .version = mutation.version,
                    .key = mutation.key,
                    .value = {}});
    }
    values_.erase(value);
    if (store::has_rename(batch)) ++renames_;
    if (mutation.kind == store::MutationKind::put_string) {
      ++overwrites_[{mutation.db, std::string(mutation.key)}];
    }
  }
}

bool LeafInParts::fill(const Sizes& sizes, LeafValues& values) {
  const ReplicaStore::LeafDifference differing =
      replica_store_.difference(partition_, bits_, there_);
  // A key's removal must precede the first part of the value that replaces it.
  std::ranges::copy(differing.removed, std::back_inserter(values.removed));
  // A removed key may return with the same version, from a hint. It must then be sent.
  std::erase_if(there_.keys,
                [&](uint64_t key) { return std::ranges::binary_search(differing.removed, key); });
  elements_ = 0;
  std::vector<ReplicaStore::Stored> short_ones;
  // Queued changes don't count against the size of the message.
  const size_t queued = pending();
  bool is_through = true;
  for (const auto& [db, entry] : differing.lacking) {
    if (!goes_in_parts(db, *entry, sizes.value)) {
      short_ones.push_back({.db = db, .entry = entry});
      continue;
    }
    store::ValueParts& value = parts_of(db, *entry);
    if (!value.is_through(*entry) && batch_.size() < queued + sizes.bytes) {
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
    for (const auto& [db, entry] : short_ones) writes_.add(*entry, db, entry->version());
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

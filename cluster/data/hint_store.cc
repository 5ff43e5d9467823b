#include "cluster/data/hint_store.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/data/whole_writes.h"

namespace quoris::data {

HintStore::HintStore(store::Store& store, DbIndex db, PartitionOf partition_of)
    : store_(store), db_(db), partition_of_(std::move(partition_of)) {}

void HintStore::restore() {
  std::vector<std::string> keys;
  uint64_t cursor = 0;
  do {
    cursor = store_.db(db_).scan(
        cursor, 1, [&keys](const store::Entry& entry) { keys.emplace_back(entry.key()); });
  } while (cursor != 0);
  for (const std::string& key : keys) note(key);
}

HintStore::Change HintStore::note(std::string_view key) {
  Change change;
  const auto known = stamps_.find(key);
  if (known != stamps_.end()) {
    change.before = known->second;
    note_hint_sent(known->second);
    writes_.erase(known->second);
    stamps_.erase(known);
  }
  store::Keyspace& keyspace = store_.db(db_);
  const store::Entry* entry = keyspace.find(keyspace.hashed(key));
  if (entry == nullptr) return change;
  change.now = raw(entry->version());
  writes_[change.now] = {.key = std::string(key), .partition = partition_of_(key)};
  stamps_.emplace(key, change.now);
  await(change.now);
  return change;
}

uint64_t HintStore::stamp_of(std::string_view key) const {
  const auto found = stamps_.find(key);
  return found == stamps_.end() ? 0 : found->second;
}

HintStore::Write* HintStore::find(uint64_t stamp) {
  const auto found = writes_.find(stamp);
  return found == writes_.end() ? nullptr : &found->second;
}

std::string HintStore::batch_of(const Write& write) const {
  store::Keyspace& keyspace = store_.db(db_);
  const store::Entry& entry = *keyspace.find(keyspace.hashed(write.key));
  const auto db = static_cast<DbIndex>(raw(write.partition));
  std::string batch;
  EncodedWrites writes(batch);
  if (entry.expire_at_ms() == kRemovedAtMs) {
    writes.emit({.kind = store::MutationKind::remove,
                 .db = db,
                 .version = entry.version(),
                 .key = entry.key(),
                 .value = {}});
  } else {
    writes.add(entry, db, entry.version());
  }
  return batch;
}

void HintStore::await(uint64_t stamp) {
  const Write& write = writes_.at(stamp);
  if (write.confirmed == 0) waiting_.emplace(write.partition, stamp);
}

bool HintStore::are_all_sent(PartitionIndex partition, Epoch epoch) const {
  return std::ranges::all_of(writes_, [&](const auto& stamped) {
    const Write& write = stamped.second;
    return write.partition != partition || write.epoch == epoch || write.confirmed != 0;
  });
}

void HintStore::await_others(const std::function<Epoch(PartitionIndex)>& epoch_of) {
  for (const auto& [stamp, write] : writes_) {
    if (write.epoch != epoch_of(write.partition)) await(stamp);
  }
}

HintStore::Waiting HintStore::next_waiting(const Waiting& last) const {
  if (waiting_.empty()) return {};
  const auto next = waiting_.upper_bound(last);
  return next == waiting_.end() ? *waiting_.begin() : *next;
}

}  // namespace quoris::data

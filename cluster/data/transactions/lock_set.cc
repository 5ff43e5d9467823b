#include "cluster/data/transactions/lock_set.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quoris::data {

LockSet::Share& LockSet::add_share(PartitionIndex partition) {
  by_partition_.resize(partitions_);
  Share*& share = by_partition_[raw(partition)];
  if (share == nullptr) {
    share = &shares_.emplace_back(Share{.partition = partition,
                                        .missing = std::pmr::vector<Key*>(&arena_),
                                        .requested = std::pmr::vector<Key*>(&arena_)});
  }
  return *share;
}

std::span<LockSet::Share* const> LockSet::shares() {
  if (sorted_.size() != shares_.size()) {
    sorted_ = by_partition_;
    std::erase(sorted_, nullptr);
  }
  return sorted_;
}

void LockSet::add(const Needs& needs) {
  for (const Needs::Key& needed : needs.keys) {
    const auto [slot, is_new] = by_id_.try_emplace(needed.id);
    if (!is_new) {
      slot->second->wanted = std::max(slot->second->wanted, needed.wanted);
      continue;
    }
    char* const name = static_cast<char*>(arena_.allocate(needed.name.size(), 1));
    slot->second =
        &keys_.emplace_back(Key{.partition = needed.partition,
                                .database = needed.database,
                                .name = {name, needed.name.copy(name, needed.name.size())},
                                .id = needed.id,
                                .wanted = needed.wanted});
    add_share(needed.partition).missing.push_back(slot->second);
    bytes_ += sizeof(Key) + needed.name.size();
  }
  for (const Listing& listing : needs.listings) {
    if (!has(listing)) listings_.push_back(listing);
  }
  if (!needs.is_whole || std::exchange(is_whole_, true)) return;
  for (uint16_t i = 0; i < partitions_; ++i) add_share(PartitionIndex{i});
}

void LockSet::add_value(Key& key, ValueFetch fetch) {
  key.is_granted = false;
  key.is_lacking = true;
  key.wanted = fetch;
  add_share(key.partition).missing.push_back(&key);
}

LockStep LockSet::take_request(Share& share) const {
  LockStep step{.is_first = share.epoch == Epoch{0}, .is_whole = is_whole_};
  share.is_whole = is_whole_;
  share.requested.swap(share.missing);
  share.missing.clear();
  step.keys.reserve(share.requested.size());
  for (const Key* const key : share.requested) {
    step.keys.push_back({.database = key->database, .name = std::string(key->name)});
  }
  for (; share.listings < listings_.size(); ++share.listings) {
    step.listings.push_back(listings_[share.listings]);
  }
  return step;
}

void LockSet::withdraw_request(Share& share) {
  QUORIS_ASSERT(!share.has_grant);
  share.missing.insert(share.missing.end(), share.requested.begin(), share.requested.end());
  share.epoch = Epoch{0};
  share.is_whole = false;
  share.listings = 0;
}

bool LockSet::on_grant(Share& share, Grant& grant) {
  share.has_grant = true;
  if (grant.versions.size() != share.requested.size()) return false;
  if (grant.metadata) {
    if (grant.metadata->keys.size() != share.requested.size()) return false;
    share.partition_bytes = grant.metadata->partition_bytes;
  }
  for (size_t i = 0; i < share.requested.size(); ++i) {
    if (grant.versions[i] > raw(kVersionMax)) return false;
    if (grant.metadata) share.requested[i]->metadata = grant.metadata->keys[i];
    share.requested[i]->version = store::Version{grant.versions[i]};
    share.requested[i]->is_granted = true;
  }
  for (Listed& listed : grant.listed) {
    const auto is_asked = [&](const Listing& one) { return one.database == listed.database; };
    if (std::ranges::none_of(listings_, is_asked)) return false;
    counts_[{listed.database, &share}] = listed.count;
    for (const ListedKey& key : listed.keys) bytes_ += sizeof(key) + key.name.size();
    if (!listed.keys.empty()) listed_.push_back(std::move(listed));
  }
  return true;
}

bool LockSet::has(const Listing& listing) const {
  return std::ranges::any_of(listings_, [&](const Listing& one) {
    return one.database == listing.database &&
           (!listing.pattern || one.pattern == listing.pattern || one.pattern == "*");
  });
}

size_t LockSet::count(DbIndex database) const {
  size_t keys = 0;
  for (const auto& [where, count] : counts_) keys += where.first == database ? count : 0;
  return keys;
}

}  // namespace quoris::data

#include "cluster/data/replica/recent_changes.h"

#include <algorithm>
#include <utility>

#include "base/hash.h"
#include "base/planted.h"
#include "store/mutation.h"

namespace quoris::data {

namespace {

// A false report needs changes of two other keys in one bucket. That hits one key in a thousand
// after 200 changes, and one in 40 after 1,000. A larger table would not stay in the cache.
constexpr size_t kChangeBuckets = 4'096;

constexpr unsigned kUnwatchedSecondsMax = 10;

}  // namespace

void RecentChanges::watch() {
  idle_seconds_ = 0;
  if (is_watching()) return;
  buckets_.resize(kChangeBuckets);
  note_all_changed();
}

bool RecentChanges::has_changed(std::span<const std::string_view> keys, uint64_t mark) const {
  if (is_outdated(mark)) return true;
  return mark != last_ && std::ranges::any_of(keys, [&](std::string_view key) {
           const uint64_t hash = hash_bytes(key, HashSecret{});
           const Bucket& bucket = buckets_[hash % kChangeBuckets];
           return (bucket.hash == hash ? bucket.changed : bucket.others_changed) > mark;
         });
}

void RecentChanges::on_batch(std::span<const store::Mutation> batch) {
  if (!is_watching()) return;
  ++last_;
  for (const store::Mutation& mutation : batch) {
    // Flushes and swaps have no key.
    if (mutation.key.empty() && !QUORIS_PLANTED("reads: a flush changes no key")) all_ = last_;
    const uint64_t hash = hash_bytes(mutation.key, HashSecret{});
    Bucket& bucket = buckets_[hash % kChangeBuckets];
    if (std::exchange(bucket.hash, hash) != hash) bucket.others_changed = bucket.changed;
    bucket.changed = last_;
  }
}

void RecentChanges::on_second() {
  if (is_watching() && ++idle_seconds_ > kUnwatchedSecondsMax) buckets_ = std::vector<Bucket>();
}

}  // namespace quoris::data

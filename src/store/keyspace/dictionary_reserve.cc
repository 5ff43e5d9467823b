// Dictionary: the table for a known number of items, made at once.
#include <cmath>

#include "base/assert.h"
#include "store/keyspace/dictionary.h"

namespace quoris::store {

namespace {

// Room above the average, in standard deviations of it. More: memory; less: more segments grow.
constexpr double kSpareFactor = 2;

}  // namespace

void Dictionary::reserve(size_t count) {
  // On average a segment gets between half of this and all of it. More: chance overfills segments,
  // which are then split. Fewer: random() misses more often, since it assumes the largest size.
  constexpr size_t kItemsPerSegment = kBucketCountMax * kSlotsPerBucket * 4 / 5;
  QUORIS_ASSERT(size_ == 0);
  if (count == 0 || directory_ != nothing_directory()) return;
  make_room(0);
  while (count >> depth_ > kItemsPerSegment && depth_ < kDepthMax) double_directory();
  const double mean = static_cast<double>(count) / static_cast<double>(directory_size());
  const double spare = depth_ == 0 ? 0 : kSpareFactor * std::sqrt(mean);
  const auto wanted = static_cast<size_t>(mean + spare);
  free_buckets(directory_[0]);
  segments_of_depth_ = {};
  segments_of_depth_[depth_] = static_cast<uint32_t>(directory_size());
  for (size_t index = 0; index < directory_size(); ++index) {
    directory_[index] = make_segment(depth_, bucket_count_for(index, depth_, wanted));
  }
}

}  // namespace quoris::store

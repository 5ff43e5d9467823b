#include "cluster/data/transport/prefetcher.h"

#include <array>
#include <optional>

#include "base/field_codec.h"
#include "cluster/data/partition.h"
#include "persistence/mutation_codec.h"
#include "store/prefetch.h"

namespace quoris::data {

namespace {

// Returns the first key of a change or request, and sets `partition`.
std::optional<Executor::Key> peek_item(std::string_view item, const Executor& executor,
                                       PartitionIndex& partition) {
  FieldReader reader(item);
  uint64_t ordinal = 0;
  if (!reader.get(ordinal)) return std::nullopt;
  const bool is_change =
      ordinal == ordinal_of<Change>() || ordinal == ordinal_of<ChangeWithResults>();
  if (!is_change && ordinal != ordinal_of<RetryableRequest>()) return std::nullopt;
  // Changes and requests begin with the partition, then this many numbers, then the payload.
  constexpr int kNumbersOfChange = 2;
  constexpr int kNumbersOfRequest = 6;
  if (!reader.get(partition)) return std::nullopt;
  for (int left = is_change ? kNumbersOfChange : kNumbersOfRequest; left > 0; --left) {
    if (uint64_t skipped = 0; !reader.get(skipped)) return std::nullopt;
  }
  std::string_view payload;
  if (!reader.get(payload)) return std::nullopt;
  if (!is_change) return executor.guess_key(partition, payload);
  store::Mutation first;
  if (!persistence::decode_first(payload, first)) return std::nullopt;
  return Executor::Key{.db = first.db, .name = first.key};
}

}  // namespace

void Prefetcher::for_items(std::span<const std::string_view> items) const {
  struct KeyLookup {
    const store::Keyspace* keyspace = nullptr;
    std::string_view key;
    uint64_t hash = 0;
  };

  store::Store& store = context_.parts().store;
  std::array<KeyLookup, Pipe::kPreviewedMax> lookups;
  std::array<PartitionIndex, Pipe::kPreviewedMax> touched{};
  size_t count = 0;
  for (const std::string_view item : items) {
    const auto key = peek_item(item, context_.executor(), touched[count]);
    const store::Keyspace* const keyspace = key ? store.find(key->db) : nullptr;
    if (keyspace == nullptr) continue;
    lookups[count++] = {.keyspace = keyspace, .key = key->name};
    store::prefetch_range(keyspace);
  }
  for (KeyLookup& lookup : std::span(lookups).first(count)) {
    lookup.hash = lookup.keyspace->hashed(lookup.key).hash;
    lookup.keyspace->prefetch_bucket(lookup.hash);
  }
  for_partitions(std::span(touched).first(count));
  for (const KeyLookup& lookup : std::span(lookups).first(count)) {
    lookup.keyspace->prefetch_entry(lookup.hash);
  }
}

void Prefetcher::for_partitions(std::span<const PartitionIndex> partitions) const {
  // With this few partitions, their state stays in the CPU cache and needs no prefetching.
  constexpr size_t kCachedPartitions = 16;
  if (partitions_.size() <= kCachedPartitions) return;
  for (int step = 0; step < Partition::kPrefetchSteps; ++step) {
    for (const PartitionIndex index : partitions) {
      if (raw(index) < partitions_.size()) partitions_[raw(index)]->prefetch(step);
    }
  }
}

}  // namespace quoris::data

#include "sites/replicaof/write_batcher.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"
#include "cluster/topology/slot.h"

namespace quoris::server {

namespace {

// Limits of one batch. More: a primary pauses longer, and may pass maxmemory by more.
constexpr uint32_t kLinkBatchWritesMax = 256;
constexpr size_t kLinkBatchBytesMax = size_t{32} << 10;

// Limits of all batches together. More: longer turns. Fewer: small batches in a sharded cluster.
constexpr size_t kGatheredWritesPerPartition = 16;
constexpr size_t kGatheredWritesMin = 2'048;
constexpr size_t kGatheredBatchesMax = 1'000;
constexpr size_t kGatheredBytesMax = size_t{1} << 20;

}  // namespace

WriteBatcher::WriteBatcher(const command::CommandTable& commands, std::string address,
                           uint32_t partitions, const KeyLayout& layout)
    : commands_(commands),
      layout_(layout),
      address_(std::move(address)),
      writes_max_(std::max(
          kGatheredWritesMin,
          kGatheredWritesPerPartition * std::min<size_t>(partitions, kGatheredBatchesMax))),
      newest_(partitions, kNone) {}

bool WriteBatcher::add(DbIndex db, Words words) {
  const command::Command* const command = commands_.find_original(words.front());
  if (command == nullptr || !command->has(command::link_write) ||
      !command->arity_fits(words.size())) {
    return false;
  }
  const auto partitions = static_cast<uint32_t>(newest_.size());
  if (partitions > 1 && command->last_key != command->first_key && words.size() > 2) return false;
  const size_t bytes = words.size() + total_length(words);
  if (bytes > kLinkBatchBytesMax) return false;

  const PartitionIndex partition = topology::partition_of(layout_.slot_of(words[1]), partitions);
  const bool needs_memory = command->has(command::denyoom);
  // A full primary must still accept the deletes that make room for the next write.
  const auto fits = [&](const Batch& batch) {
    return batch.db == db && (batch.needs_memory || !needs_memory) &&
           batch.writes < kLinkBatchWritesMax && batch.bytes + bytes <= kLinkBatchBytesMax;
  };
  size_t& newest = newest_[raw(partition)];
  if (newest == kNone || !fits(batches_[newest])) {
    ForwardedCaller source(address_, "");
    source.db = db;
    newest = batches_.size();
    batches_.push_back({.request = RemoteRequestWriter(RemoteRequestKind::transaction, source),
                        .partition = partition,
                        .db = db,
                        .needs_memory = needs_memory});
    batches_.back().request.number(0);  // watched keys
  }
  current_ = newest;
  Batch& batch = batches_[current_];
  batch.request.words(words);
  ++batch.writes;
  batch.bytes += bytes;
  ++writes_;
  bytes_ += bytes;
  return true;
}

void WriteBatcher::set_position(const LinkPosition& position) {
  batches_[current_].position = position;
}

bool WriteBatcher::is_full() const {
  return writes_ >= writes_max_ || bytes_ >= kGatheredBytesMax ||
         batches_.size() >= kGatheredBatchesMax;
}

std::vector<Parcel> WriteBatcher::take() {
  std::vector<Parcel> parcels;
  parcels.reserve(batches_.size());
  for (Batch& batch : batches_) {
    newest_[raw(batch.partition)] = kNone;
    Parcel parcel{.db = batch.db, .marker = {.position = batch.position}};
    std::string request = batch.request.take();
    const std::vector<std::string_view> first = write_in_batch(request, 0);
    if (batch.writes == 1) {
      parcel.add(first);
    } else {
      // The placeholder is routed as a write, but would change nothing.
      parcel.add(std::array<std::string_view, 4>{"SETRANGE", first[1], "0", ""});
      parcel.batch = std::move(request);
      parcel.batched_writes = batch.writes;
    }
    parcels.push_back(std::move(parcel));
  }
  batches_.clear();
  writes_ = bytes_ = 0;
  return parcels;
}

std::vector<std::string_view> write_in_batch(std::string_view batch, size_t index) {
  RemoteRequestReader request(batch);
  request.skip_watched();
  std::vector<std::string_view> words;
  for (size_t i = 0; i <= index; ++i) request.words(words);
  return words;
}

}  // namespace quoris::server

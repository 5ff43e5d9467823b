#include "cluster/data/resync/backlog.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "base/large_bytes.h"
#include "store/keyspace/prefetch.h"

namespace quoris::data {

namespace {

// A backlog block has this size, or a 16th of the backlog's size limit if that is smaller.
constexpr size_t kBacklogBlockBytes = size_t{64} << 10;
constexpr size_t kBacklogBlocksMin = 16;
constexpr size_t kPrefetchedAheadBytes = 256;

struct RecordHeader {
  Backlog::Offset previous{0};
  Epoch epoch{0};
  uint64_t count = 0;
  size_t batch_bytes = 0;
};

}  // namespace

Backlog::Offset Backlog::add(const Record& record) {
  const size_t bytes = sizeof(RecordHeader) + record.batch.size();
  if (bytes > bytes_max_) return Offset{0};
  if (blocks_.empty() || end_ + bytes > blocks_.back().begin + blocks_.back().capacity) {
    add_block(bytes);
  }
  const Block& block = blocks_.back();
  const size_t used = end_ - block.begin;
  char* const start = block.records.get() + used;
  const RecordHeader header{.previous = record.previous,
                            .epoch = record.epoch,
                            .count = record.count,
                            .batch_bytes = record.batch.size()};
  std::memcpy(start, &header, sizeof(header));
  copy_bytes(start + sizeof(header), record.batch);
  // The blocks are reused only after all others, so they are not in the cache.
  const size_t ahead = bytes + kPrefetchedAheadBytes;
  if (used + ahead < block.capacity) store::prefetch_head(start + ahead, store::kCacheLine);
  return Offset{std::exchange(end_, end_ + bytes)};
}

void Backlog::add_block(size_t record_bytes) {
  const size_t usual = std::min(kBacklogBlockBytes, bytes_max_ / kBacklogBlocksMin);
  // A block holds a whole number of records of this size, so that large records waste little.
  const size_t capacity =
      record_bytes > usual / 8 ? std::max(usual / record_bytes, size_t{1}) * record_bytes : usual;
  Block block = make_room(capacity);
  if (block.capacity != capacity) {
    block.records.reset();
    block.records = std::make_unique_for_overwrite<char[]>(capacity);
  }
  blocks_.push_back({.begin = end_, .capacity = capacity, .records = std::move(block.records)});
  bytes_ += capacity;
}

std::optional<Backlog::Record> Backlog::find(Offset offset) const {
  const auto after = std::ranges::upper_bound(blocks_, raw(offset), {}, &Block::begin);
  if (after == blocks_.begin()) return std::nullopt;
  const Block& block = *std::prev(after);
  const char* const start = block.records.get() + (raw(offset) - block.begin);
  RecordHeader header;
  std::memcpy(&header, start, sizeof(header));
  return Record{.previous = header.previous,
                .epoch = header.epoch,
                .count = header.count,
                .batch = {start + sizeof(header), header.batch_bytes}};
}

void Backlog::set_limit(size_t bytes_max) {
  bytes_max_ = bytes_max;
  make_room(0);
}

Backlog::Block Backlog::make_room(size_t bytes) {
  Block dropped;
  while (bytes_ + bytes > bytes_max_ && !blocks_.empty()) {
    bytes_ -= blocks_.front().capacity;
    dropped = std::move(blocks_.front());
    blocks_.pop_front();
  }
  return dropped;
}

}  // namespace quoris::data

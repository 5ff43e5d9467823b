#include "search/vector/records.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/assert.h"

namespace quoris::search {
namespace {

// Long records are aligned so that no load of a register crosses a cache line.
size_t aligned_record_bytes(size_t bytes) {
  const size_t alignment = bytes < 512 ? 8 : 32;
  return (bytes + alignment - 1) / alignment * alignment;
}

}  // namespace

VectorRecords::VectorRecords(size_t payload_bytes)
    : record_bytes_(aligned_record_bytes(payload_bytes + sizeof(VectorId))) {}

VectorId VectorRecords::add() {
  VectorId id = first_free_;
  if (id != kNoVector) {
    first_free_ = entry(id).place;
  } else {
    id = id_end_++;
    if (id % kPageEntries == 0) pages_.emplace_back();
    pages_.back().emplace_back();
  }
  if (chunks_.empty() || chunks_.back().records == chunks_.back().bytes / record_bytes_) {
    push_chunk();
  }
  ++chunks_.back().records;
  ++size_;
  entry(id) = {.place = last_place(), .stage = VectorStage::unlinked};
  std::memcpy(at(id) + record_bytes_ - sizeof id, &id, sizeof id);
  return id;
}

void VectorRecords::remove(VectorId id) {
  const char* const last = address(last_place());
  VectorId moved = 0;
  std::memcpy(&moved, last + record_bytes_ - sizeof moved, sizeof moved);
  std::memmove(at(id), last, record_bytes_);
  entry(moved).place = entry(id).place;
  entry(id) = {.place = first_free_, .stage = VectorStage::absent};
  first_free_ = id;
  if (--chunks_.back().records == 0) pop_chunk();
  if (--size_ == 0) *this = VectorRecords(record_bytes_ - sizeof id);
}

size_t VectorRecords::memory() const {
  return chunk_bytes_ + chunks_.capacity() * sizeof(Chunk) + id_end_ * sizeof(IdEntry);
}

bool VectorRecords::release(Work& work) {
  while (!chunks_.empty() && !work.is_spent()) {
    work.spend(100 + chunks_.back().bytes / 1024);
    pop_chunk();
  }
  return chunks_.empty();
}

uint32_t VectorRecords::last_place() const {
  return static_cast<uint32_t>(chunks_.size() - 1) * kChunkRecordsMax + chunks_.back().records - 1;
}

// A chunk adds at most a sixteenth, so a small index stays small.
void VectorRecords::push_chunk() {
  QUORIS_ASSERT(chunks_.size() < kNoVector / kChunkRecordsMax);
  const size_t bytes = std::bit_floor(
      std::clamp(chunk_bytes_ / 16, 16 * record_bytes_, kChunkRecordsMax * record_bytes_));
  Chunk& chunk = chunks_.emplace_back();
  chunk.memory = std::make_unique_for_overwrite<char[]>(bytes);
  chunk.bytes = static_cast<uint32_t>(bytes);
  chunk_bytes_ += bytes;
}

void VectorRecords::pop_chunk() {
  chunk_bytes_ -= chunks_.back().bytes;
  chunks_.pop_back();
}

}  // namespace quoris::search

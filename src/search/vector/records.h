// VectorRecords: records of one size under stable ids, without gaps.
//
// Records lie in chunks whose sizes are powers of two, so the allocator wastes nothing. The last
// record moves into the place of a removed one, so memory returns at once. Only the table of ids
// keeps its peak, eight bytes each, until the last record goes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <vector>

#include "search/work.h"

namespace quoris::search {

// Ids are reused.
using VectorId = uint32_t;
inline constexpr VectorId kNoVector = std::numeric_limits<VectorId>::max();

enum class VectorStage : uint8_t {
  absent,
  unlinked,  // not in the graph yet, or the field has no graph
  linked,
  vacant,  // linked, but no document has it; it can be used again
  doomed,  // being unlinked
};

class VectorRecords {
 public:
  explicit VectorRecords(size_t payload_bytes);

  // The new record is unlinked and uninitialized.
  [[nodiscard]] VectorId add();
  // Invalidates the addresses of all records.
  void remove(VectorId id);

  // The address is aligned to eight bytes or more. REQUIRES: the record is not absent.
  [[nodiscard]] char* at(VectorId id) const { return address(entry(id).place); }

  // Accepts any id.
  [[nodiscard]] VectorStage stage(VectorId id) const {
    return id < id_end_ ? entry(id).stage : VectorStage::absent;
  }

  void set_stage(VectorId id, VectorStage stage) { entry(id).stage = stage; }

  // All ids are below this one.
  [[nodiscard]] VectorId id_end() const { return id_end_; }

  [[nodiscard]] size_t size() const { return size_; }

  [[nodiscard]] size_t record_bytes() const { return record_bytes_; }

  [[nodiscard]] size_t memory() const;

  // Frees chunks before the destructor, and returns true when none is left.
  bool release(Work& work);

 private:
  static constexpr uint32_t kChunkRecordsMax = 1024;
  static constexpr uint32_t kPageEntries = 4096;

  struct IdEntry {
    uint32_t place = 0;  // chunk * kChunkRecordsMax + record; if absent, the next free id
    VectorStage stage = VectorStage::absent;
  };

  struct Chunk {
    std::unique_ptr<char[]> memory{};
    uint32_t bytes = 0;
    uint32_t records = 0;
  };

  [[nodiscard]] IdEntry& entry(VectorId id) { return pages_[id / kPageEntries][id % kPageEntries]; }

  [[nodiscard]] const IdEntry& entry(VectorId id) const {
    return pages_[id / kPageEntries][id % kPageEntries];
  }

  [[nodiscard]] char* address(uint32_t place) const {
    return chunks_[place / kChunkRecordsMax].memory.get() +
           place % kChunkRecordsMax * record_bytes_;
  }

  [[nodiscard]] uint32_t last_place() const;
  void push_chunk();
  void pop_chunk();

  size_t record_bytes_;  // a record ends with its id
  std::vector<Chunk> chunks_;
  size_t chunk_bytes_ = 0;
  std::vector<std::vector<IdEntry>> pages_;
  VectorId id_end_ = 0;
  VectorId first_free_ = kNoVector;
  size_t size_ = 0;
};

}  // namespace quoris::search

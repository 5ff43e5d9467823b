#include "rdb/snapshot/cell_scan.h"

#include <algorithm>
#include <bit>

namespace quoris::rdb {

CellScan::CellScan(size_t items, size_t bytes, Spool& spool) {
  constexpr uint64_t kCellsPerStepMax = 32;
  constexpr uint64_t kCellsPerItemMax = 8;
  constexpr uint64_t kCellsPerPiece = 16;
  // Small items share a cell, which saves bits. Large ones rarely do, which keeps a claim short.
  const uint64_t pieces = bytes / spool.piece_bytes() + 1;
  cells_ = std::bit_ceil(
      std::clamp<uint64_t>(pieces * kCellsPerPiece, items / 2, items * kCellsPerItemMax));
  cells_per_step_ = std::clamp<uint64_t>(cells_ / pieces / 2, 1, kCellsPerStepMax);
  shift_ = store::Dictionary::kPositionBits - static_cast<unsigned>(std::countr_zero(cells_));
  spool.count(memory_);
}

bool CellScan::is_pending(uint64_t hash) const {
  const uint64_t cell = PositionRange::position_of(hash) >> shift_;
  return cell >= next_ && !is_claimed(cell);
}

PositionRange CellScan::advance() {
  constexpr uint64_t kSkippedMax = 4096;
  const uint64_t skipped_end = std::min(next_ + kSkippedMax, cells_);
  while (next_ < skipped_end && is_claimed(next_)) ++next_;
  const uint64_t first = next_;
  const uint64_t end = std::min(first + cells_per_step_, cells_);
  while (next_ < end && !is_claimed(next_)) ++next_;
  if (is_done()) {
    claimed_ = std::vector<bool>();
    memory_.set(0);
  }
  return {.begin = first << shift_, .end = next_ << shift_};
}

PositionRange CellScan::claim(uint64_t hash) {
  if (!is_pending(hash)) return {};
  claimed_.resize(cells_);
  memory_.set(cells_ / 8);
  const uint64_t cell = PositionRange::position_of(hash) >> shift_;
  claimed_[cell] = true;
  return {.begin = cell << shift_, .end = (cell + 1) << shift_};
}

}  // namespace quoris::rdb

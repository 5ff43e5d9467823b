#include "persistence/spare_segment.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"

namespace quoris::persistence {

namespace {

// Larger: the log's fsyncs wait longer behind a step. Smaller: the disk serves more fsyncs.
constexpr uint64_t kPrewriteStepBytes = uint64_t{256} << 10;

Status write_zeros(File& file, uint64_t from, uint64_t to) {
  if (from == to) return ok();
  std::vector<std::string_view> pieces;
  for (uint64_t at = from; at < to; at += kZeroBlock.size()) {
    pieces.emplace_back(kZeroBlock.data(), std::min<uint64_t>(kZeroBlock.size(), to - at));
  }
  const Status written = file.write_at(from, pieces);
  return written ? file.sync() : written;
}

}  // namespace

void SpareSegment::prepare(uint64_t bytes) {
  QUORIS_ASSERT(state_ == State::absent);
  state_ = State::filling;
  files_ = std::make_shared<SegmentFiles>();
  wanted_ = bytes;
  start_step();
}

void SpareSegment::start_step() {
  const uint64_t to = std::min(wanted_, bytes_ + kPrewriteStepBytes);
  disk_.submit(
      [&disk = disk_, files = files_, path = path_, from = bytes_, to] {
        Status status = from == 0 ? create_segment(disk, path, *files) : ok();
        if (status) status = write_zeros(*files->writing, from, to);
        if (status && from == 0 && to > 0) {
          auto direct = disk.open(path, Disk::Open::write_device);
          if (direct) files->direct = std::move(direct).value();
        }
        if (!status) static_cast<void>(disk.remove(path));
        return status;
      },
      [self = self_.ref(), to](const Status& status) {
        if (SpareSegment* const spare = self.get()) spare->end_step(to, status);
      });
}

void SpareSegment::end_step(uint64_t bytes, const Status& status) {
  has_failed_ = !status;
  if (!status) return reset();
  bytes_ = bytes;
  if (state_ == State::filling && bytes_ < wanted_) return start_step();
  if (std::exchange(state_, State::ready) == State::unwanted) discard();
}

void SpareSegment::discard() {
  if (is_busy()) state_ = State::unwanted;
  if (!is_ready()) return;
  static_cast<void>(disk_.remove(path_));
  reset();
}

void SpareSegment::hand_over(Segment& segment) {
  QUORIS_ASSERT(is_ready());
  segment.files = std::move(*files_);
  segment.prewritten = bytes_;
  reset();
}

void SpareSegment::reset() {
  state_ = State::absent;
  files_.reset();
  bytes_ = wanted_ = 0;
}

}  // namespace quoris::persistence

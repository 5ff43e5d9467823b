#include "persistence/direct_writes.h"

#include <algorithm>
#include <bit>

#include "base/planted.h"
#include "base/units.h"

namespace quoris::persistence {

namespace {

// The disk counts as fast if so many of the last 16 syncs were quick; the others may have waited
// for the reactor. On a slower disk, overlapping fsyncs gain more than direct writes.
constexpr uint64_t kQuickSyncUs = 500;
constexpr int kQuickSyncsMin = 2;

// A kernel worker completes a direct write, and on a busy core it waits for the scheduler's tick.
// So direct writes pause once so many of the last 8 were late. A shorter pause has more late writes
// between the pauses, and a longer one makes a brief disturbance cost more.
constexpr uint64_t kLateDirectUs = 2'000;
constexpr int kLateDirectsMax = 4;
constexpr uint64_t kDirectPauseNs = kNsPerSecond;

template <class Bits>
void shift_in(Bits& bits, bool bit) {
  bits = static_cast<Bits>(bits * 2U + (bit ? 1U : 0U));
}

uint64_t size_of(const WriteTask& write) {
  uint64_t size = 0;
  for (const std::string_view view : write.bytes.views) size += view.size();
  return size;
}

uint64_t offset_of(const WriteTask& write) {
  return segment_offset(write.segment->head.begin, write.at);
}

}  // namespace

bool DirectWrites::is_advisable(uint64_t now_ns) const {
  return std::popcount(were_quick_) >= kQuickSyncsMin && now_ns >= paused_until_ns_;
}

void DirectWrites::note_sync(uint64_t duration_us, bool was_direct, uint64_t now_ns) {
  shift_in(were_quick_, duration_us < kQuickSyncUs);
  if (!was_direct) return;
  shift_in(were_late_, duration_us > kLateDirectUs);
  if (std::popcount(were_late_) >= kLateDirectsMax) pause(now_ns);
}

void DirectWrites::pause(uint64_t now_ns) {
  were_late_ = 0;
  paused_until_ns_ = now_ns + kDirectPauseNs;
}

bool DirectWrites::knows_first_block(const WriteTask& write) const {
  if (QUORIS_PLANTED("log: a direct write repeats an outdated block")) return true;
  return tail_sequence_ == write.segment->head.sequence && tail_end_ == write.at &&
         tail_.size() == offset_of(write) % Disk::kBlockBytes;
}

DirectWrites::Blocks DirectWrites::blocks_of(const WriteTask& write) {
  const uint64_t offset = offset_of(write);
  const uint64_t size = size_of(write);
  const uint64_t padding =
      (Disk::kBlockBytes - (offset + size) % Disk::kBlockBytes) % Disk::kBlockBytes;
  const bool fits = size <= kBytesMax && offset + size + padding <= write.segment->prewritten;
  if (!fits || !knows_first_block(write)) return {};
  tail_.resize(offset % Disk::kBlockBytes);
  pieces_.assign(1, tail_);
  pieces_.insert(pieces_.end(), write.bytes.views.begin(), write.bytes.views.end());
  pieces_.emplace_back(kZeroBlock.data(), padding);
  return {.offset = offset - tail_.size(), .pieces = pieces_};
}

void DirectWrites::note_write(const WriteTask& write) {
  if (write.segment->prewritten == 0) return;
  const uint64_t size = size_of(write);
  const uint64_t in_last_block = (offset_of(write) + size) % Disk::kBlockBytes;
  if (size >= in_last_block || !knows_first_block(write)) tail_.clear();
  uint64_t skipped = size - std::min(size, in_last_block);
  for (const std::string_view view : write.bytes.views) {
    const uint64_t from = std::min<uint64_t>(skipped, view.size());
    tail_ += view.substr(from);
    skipped -= from;
  }
  tail_sequence_ = write.segment->head.sequence;
  tail_end_ = write.at + size;
}

}  // namespace quoris::persistence

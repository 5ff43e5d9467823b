#include "persistence/sync_pacer.h"

#include <algorithm>

namespace quoris::persistence {

namespace {

// Each fsync costs the node two thread hops, which would outweigh the gain at a shorter distance.
constexpr uint64_t kSpacingMinUs = 250;
constexpr uint64_t kOverlapFromUs = 2 * kSpacingMinUs;

constexpr uint64_t kAloneAveraged = 4;

// The depth falls if most of these took over 1.5 F. On a disk that serializes, they take 2 F or
// more.
constexpr unsigned kSamplesPerVerdict = 16;

// The number of fsyncs before a larger depth is tried. It doubles with each failed probe.
constexpr unsigned kSyncsBeforeProbe = 32;
constexpr unsigned kProbeDoublingsMax = 5;

}  // namespace

size_t SyncPacer::depth() const { return alone_us_ < kOverlapFromUs ? 1 : depth_; }

uint64_t SyncPacer::spacing_us() const { return std::max(alone_us_ / depth_, kSpacingMinUs); }

void SyncPacer::note(uint64_t duration_us, bool began_alone) {
  if (!began_alone) {
    note_overlapping(duration_us);
  } else if (alone_us_ == 0) {
    alone_us_ = duration_us;
  } else {
    // A single stall must not space the next fsyncs far apart.
    const uint64_t sample_us = std::min(duration_us, 2 * alone_us_ + kSpacingMinUs);
    alone_us_ = (alone_us_ * (kAloneAveraged - 1) + sample_us) / kAloneAveraged;
  }
  if (depth_ == kSyncsMax || ++syncs_at_depth_ < kSyncsBeforeProbe << failed_probes_) return;
  set_depth(depth_ + 1);
  is_probing_ = true;
}

void SyncPacer::note_overlapping(uint64_t duration_us) {
  if (duration_us > alone_us_ + alone_us_ / 2) ++slow_samples_;
  if (++samples_ < kSamplesPerVerdict) return;
  const bool is_slow = slow_samples_ > kSamplesPerVerdict / 2;
  if (is_probing_) failed_probes_ = is_slow ? std::min(failed_probes_ + 1, kProbeDoublingsMax) : 0;
  is_probing_ = false;
  samples_ = slow_samples_ = 0;
  if (is_slow && depth_ > 1) set_depth(depth_ - 1);
}

void SyncPacer::set_depth(size_t depth) {
  depth_ = depth;
  samples_ = slow_samples_ = syncs_at_depth_ = 0;
}

}  // namespace quoris::persistence

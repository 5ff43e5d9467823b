// SyncPacer: how many fsyncs of the log may be in flight, and how far apart they begin.
//
// With F as the duration of an fsync that began alone, they begin F / depth apart. Overlapping
// gains nothing if F is short, or if the disk serializes flushes or caps their rate. Overlapping
// fsyncs then take longer than F, so the depth falls. A larger depth is tried again, ever more
// rarely.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "persistence/log_tasks.h"

namespace quoris::persistence {

class SyncPacer {
 public:
  // From 1 to kSyncsMax.
  [[nodiscard]] size_t depth() const;

  [[nodiscard]] uint64_t spacing_us() const;

  // An fsync has succeeded. `began_alone`: no other one was in flight at its start.
  void note(uint64_t duration_us, bool began_alone);

 private:
  void note_overlapping(uint64_t duration_us);
  void set_depth(size_t depth);

  uint64_t alone_us_ = 0;  // F, as a moving average
  size_t depth_ = kSyncsMax;
  unsigned samples_ = 0;  // of overlapping fsyncs, since the last verdict
  unsigned slow_samples_ = 0;
  unsigned syncs_at_depth_ = 0;
  unsigned failed_probes_ = 0;  // in a row
  bool is_probing_ = false;
};

}  // namespace quoris::persistence

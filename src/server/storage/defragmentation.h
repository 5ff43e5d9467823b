// Defragmentation: gives memory back to the system after much was deleted, by moving what keeps
// nearly empty pages.
//
// Looks once a second at what the allocator holds beyond what is allocated. Above the thresholds
// (active-defrag-ignore-bytes, active-defrag-threshold-lower) it walks the store in slices of a
// millisecond, active-defrag-cycle-max percent of the time, until a pass moves next to nothing.
// Then it rests for a minute, or until much more was deleted.
// The settings' names and meaning are Redis's.
#pragma once

#include <cstdint>

#include "base/host.h"
#include "base/time_share.h"
#include "store/keyspace/defragmenter.h"

namespace quoris::server {

class Runtime;
class Storage;

class Defragmentation {
 public:
  Defragmentation(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Called at least once a second. Begins to walk the store if that is worth it.
  void begin_if_due(const AllocatorStats& stats);

  [[nodiscard]] bool is_running() const { return running_; }

  [[nodiscard]] uint64_t moved() const { return defragmenter_.figures().moved; }

  [[nodiscard]] uint64_t left() const { return defragmenter_.figures().left; }

  // Time spent in slices since the start, and since it began to run.
  [[nodiscard]] uint64_t spent_ns() const { return spent_ns_; }

  [[nodiscard]] uint64_t current_ns() const { return running_ ? spent_ns_ - spent_before_ns_ : 0; }

 private:
  // Bytes that the allocator holds beyond what is allocated; 0: not worth it.
  [[nodiscard]] uint64_t waste_worth_it(const AllocatorStats& stats) const;
  void begin_pass(uint64_t waste);
  void slice(const TimeShare& share);
  void end_of_pass();
  void schedule(uint64_t worked_ns);

  Runtime& runtime_;
  Storage& storage_;
  store::Defragmenter defragmenter_;
  bool running_ = false;
  uint64_t moved_before_ = 0;  // at the beginning of the pass
  uint64_t left_before_ = 0;
  uint64_t waste_before_ = 0;
  uint64_t hopeless_ = 0;  // waste that the last pass could do nothing about
  int64_t rests_until_us_ = 0;
  uint64_t spent_ns_ = 0;
  uint64_t spent_before_ns_ = 0;
};

}  // namespace quoris::server

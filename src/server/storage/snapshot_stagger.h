// SnapshotStagger: keeps the replicas of a partition from writing their snapshots at the same time,
// so that a majority of them has a quiet disk.
//
// A member announces its snapshot to the members that share a partition with it, and repeats that
// at least once a second. These postpone their automatic snapshots until the announcements lapse.
// Replicas' logs grow alike, so their snapshots are due together, and each first waits for a random
// time. This is best effort: a lost or late announcement only lets two snapshots overlap.
//
// Invariant: no snapshot waits for longer than kWaitMaxNs of the monotonic clock, whatever the
// peers do. docs/internals/storage.md, "Snapshots".
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "base/units.h"

namespace quoris::server {

class Runtime;
class Storage;

class SnapshotStagger {
 public:
  // Announcements are a second apart, so they lapse soon after their sender ends, dies or freezes.
  static constexpr uint64_t kLapseNs = 3 * kNsPerSecond / 2;
  // Two snapshots overlap if their backoffs differ by less than a message takes.
  static constexpr uint64_t kBackoffMaxNs = kNsPerSecond / 2;
  // Enough for two peers to write 30 GB each at 100 MB a second.
  static constexpr uint64_t kWaitMaxNs = 600 * kNsPerSecond;

  SnapshotStagger(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Called when a snapshot begins, and at least once a second while it runs.
  void announce();
  void on_announcement();

  // Returns true if a snapshot that is due should wait. `retry` is then called when that may have
  // changed.
  [[nodiscard]] bool postpones(std::function<void()> retry);

  // Called when no snapshot is waiting any more.
  void end_wait() { due_since_ns_.reset(); }

 private:
  [[nodiscard]] bool applies() const;

  Runtime& runtime_;
  Storage& storage_;
  uint64_t peer_until_ns_ = 0;  // when the latest announcement lapses
  std::optional<uint64_t> due_since_ns_;
  uint64_t backoff_ns_ = 0;
  bool is_retry_scheduled_ = false;
};

}  // namespace quoris::server

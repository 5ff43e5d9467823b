// A segment: consecutive commands of one connection that ran in place and share one request. Pure.
// A bundle expands through the same interface. docs/internals/requests.md, "Segments" and
// "Bundles".
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/planted.h"
#include "cluster/member/contract/request.h"

namespace quoris::member {

// What the replies of one or more commands that ran in place have to wait for.
struct RunResult {
  uint64_t count = 0;    // the partition's change count after the last command
  uint64_t awaited = 0;  // the change that the replicas must have: `count`, or an earlier one
  Level level = Level::quorum;
  bool needs_confirmation = false;  // a command changed nothing
  // The command changed nothing, and `awaited` is still open. Requests::awaited_by() may lower it.
  bool may_await_less = false;
  size_t change_bytes = 0;
  uint64_t watched = 0;  // from Watcher::on_read(), for the simulator

  // Returns true if one condition can stand for both. QUORUM and STRONG differ only in how they
  // confirm the epoch.
  [[nodiscard]] bool fits(const RunResult& next) const {
    if (level == next.level || QUORIS_PLANTED("segments: different levels share a condition")) {
      return true;
    }
    const auto is_quorum = [](Level one) { return one == Level::quorum || one == Level::strong; };
    return is_quorum(level) && is_quorum(next.level) &&
           !(needs_confirmation && next.needs_confirmation);
  }

  // REQUIRES: fits(next).
  void add(const RunResult& next) {
    count = next.count;
    if (!QUORIS_PLANTED("segments: only the first change is awaited")) {
      awaited = std::max(awaited, next.awaited);
    }
    change_bytes += next.change_bytes;
    watched = std::max(watched, next.watched);
    if (next.needs_confirmation && !QUORIS_PLANTED("segments: a later read is not confirmed")) {
      needs_confirmation = true;
      level = next.level;
    }
  }
};

// One command of a segment, as a request of its own. Requests::settle_later() describes `ended`.
struct SegmentEntry {
  Command command;
  Ended ended;
  uint64_t before = 0;  // the partition's change count before the command, and after it
  uint64_t after = 0;
};

class Segment {
 public:
  virtual ~Segment() = default;

  [[nodiscard]] virtual uint32_t size() const = 0;

  // Returns the commands in their order. Called at most once, if the shared request fails.
  [[nodiscard]] virtual std::vector<SegmentEntry> expand() = 0;
};

}  // namespace quoris::member

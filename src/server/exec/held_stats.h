// HeldStats: what a run that may be undone adds to the statistics, the logs, the hot keys and
// MONITOR. It is released if the run counts, so that each command appears once.
//
// Limit: beyond 32 MiB, which is about two million commands, all that is held is released at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

namespace quoris::server {

class Runtime;

// One execution of a command.
struct CountedCall {
  uint32_t command = 0;  // command::Command::index
  bool has_failed = false;
  bool is_retry = false;       // or a part: the call itself is counted elsewhere
  bool is_unfinished = false;  // see Caller
  uint64_t nanoseconds = 0;
};

class HeldStats {
 public:
  // The numbers of calls and of effects that were added so far, including the released ones.
  struct Mark {
    size_t calls = 0;
    size_t effects = 0;
  };

  explicit HeldStats(Runtime& runtime) : runtime_(runtime) {}

  void add(const CountedCall& call);
  // `bytes` is the size of what `effect` owns.
  void add(std::function<void()> effect, size_t bytes);

  [[nodiscard]] Mark mark() const {
    return {.calls = released_.calls + calls_.size(),
            .effects = released_.effects + effects_.size()};
  }

  // Drops what was added after `mark`.
  void drop_after(const Mark& mark);
  void drop_all();
  void release();

 private:
  void enforce_limit(size_t added_bytes);

  Runtime& runtime_;
  std::vector<CountedCall> calls_;
  std::vector<std::function<void()>> effects_;
  Mark released_;
  size_t bytes_ = 0;
};

}  // namespace quoris::server

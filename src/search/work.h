// Work: the budget of one slice of a build or a query.
//
// Work is counted instead of timed, so a simulation slices exactly as its replay does. One step
// stands for about 10 ns, such as decoding one posting or comparing 64 bytes of two vectors.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>

namespace quoris::search {

inline constexpr size_t kStepsPerMs = 100'000;

class Work {
 public:
  explicit Work(size_t steps) : limit_(steps) {}

  [[nodiscard]] static Work unlimited() { return Work(std::numeric_limits<size_t>::max()); }

  // May exceed the budget: an operation that has begun is finished.
  void spend(size_t steps) { spent_ += steps; }

  [[nodiscard]] bool is_spent() const { return spent_ >= limit_; }

  [[nodiscard]] size_t spent() const { return spent_; }

 private:
  size_t limit_;
  size_t spent_ = 0;
};

}  // namespace quoris::search

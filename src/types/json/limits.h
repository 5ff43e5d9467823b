// The limits of JSON values and commands. All are counts, so every node gives the same answer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>

#include "base/breath.h"
#include "base/memory_guard.h"

namespace quoris::types::json {

// Arrays and objects around the innermost value, as in RedisJSON. It bounds every recursion.
inline constexpr size_t kDepthMax = 128;
// The size limit of a packed value. One command may have to parse, print or copy a whole document.
inline constexpr size_t kDocumentBytesMax = size_t{64} << 20;
// A packed byte prints as at most six characters, so every document fits into a reply.
inline constexpr size_t kReplyBytesMax = 8 * kDocumentBytesMax;
// A document up to this size stays in its entry, and every change logs all of it. Larger: less
// memory for medium documents. Smaller: less log.
inline constexpr size_t kSmallBytesMax = 4096;

// A step takes about 20 nanoseconds, and a match takes about 70 bytes until the command ends.
inline constexpr uint64_t kStepsMax = 20'000'000;
inline constexpr size_t kMatchesMax = 2'000'000;
inline constexpr size_t kBytesPerStep = 64;

inline constexpr size_t kPathPartsMax = 512;  // segments and comparisons
inline constexpr size_t kFilterDepthMax = 32;
inline constexpr size_t kRegexPartsMax = 50'000;  // instructions, and items of classes
inline constexpr size_t kRegexDepthMax = 250;

// Counts the steps of one command. The count depends on the content of a document, and never on
// its layout in memory.
class Budget {
 public:
  // A command that another server has already run is not limited: refusing it would lose data.
  explicit Budget(Breath& breath, bool is_limited = true, MemoryGuard* memory = nullptr)
      : breath_(breath), memory_(memory), is_limited_(is_limited) {}

  // Returns false once the limit is exceeded.
  bool spend(uint64_t steps) {
    steps_ += steps;
    breath_.work(steps);
    return !is_exceeded();
  }

  bool spend_bytes(size_t bytes) { return spend(1 + bytes / kBytesPerStep); }

  [[nodiscard]] bool is_exceeded() const { return steps_ > kStepsMax && is_limited_; }

  [[nodiscard]] bool is_replayed() const { return !is_limited_; }

  [[nodiscard]] size_t matches_max() const {
    return is_limited_ ? kMatchesMax : std::numeric_limits<uint32_t>::max();
  }

  [[nodiscard]] Breath& breath() const { return breath_; }

  [[nodiscard]] MemoryGuard* memory() const { return memory_; }

 private:
  Breath& breath_;
  MemoryGuard* memory_;
  uint64_t steps_ = 0;
  bool is_limited_;
};

}  // namespace quoris::types::json

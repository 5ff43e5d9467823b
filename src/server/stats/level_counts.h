// LevelCounts: how requests on data ended in a cluster, by their consistency level.
//
// Owned by NodeStats of the node that the client is connected to. Shown by INFO consistency.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/consistency.h"
#include "base/histogram.h"

namespace quoris::server {

// What is counted apart.
struct AskedAt {
  Level level = Level::quorum;
  bool is_write = false;
};

struct LevelCounts {
  static constexpr size_t kLevels = 5;
  static_assert(static_cast<size_t>(Level::strong) < kLevels);

  struct Ends {
    uint64_t answered = 0;   // errors of the command itself included
    uint64_t refused = 0;    // it surely did not happen
    uint64_t uncertain = 0;  // nobody knows

    // Of those that were answered while latency-tracking was on: from when the request was begun
    // until its answer may leave. Made at the first.
    std::unique_ptr<Histogram> latency{};
    uint64_t nanoseconds = 0;  // of all of them

    void note_latency(uint64_t ns) {
      if (!latency) [[unlikely]]
        latency = std::make_unique<Histogram>();
      latency->record(ns);
      nanoseconds += ns;
    }
  };

  [[nodiscard]] Ends& at(const AskedAt& asked) {
    return (asked.is_write ? writes : reads)[static_cast<size_t>(asked.level)];
  }

  std::array<Ends, kLevels> reads{};
  std::array<Ends, kLevels> writes{};
};

}  // namespace quoris::server

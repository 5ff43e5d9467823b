// Finds the values that a path selects, in RedisJSON's order: a recursive segment is tried on a
// value before the values inside it.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "types/json/document/value.h"
#include "types/json/path/path.h"

namespace quoris::types::json {

struct Match {
  Value value = {};
  uint32_t offset = 0;  // of its position among those of all matches
  uint32_t depth = 0;
};

// A value may be matched more than once.
struct Matches {
  std::vector<Match> all = {};
  std::vector<uint32_t> indexes = {};

  // REQUIRES: positions were wanted.
  [[nodiscard]] Position position(const Match& match) const {
    return Position(indexes).subspan(match.offset, match.depth);
  }
};

enum class Wanted : uint8_t { first_value, values, positions };

// Fails only if a limit is exceeded.
[[nodiscard]] Checked<Matches> find_matches(Value root, std::span<const Segment> segments,
                                            Wanted wanted, Budget& budget);

// Returns true if `test` accepts every match, and no limit is exceeded. It stores no match.
// REQUIRES: the budget is not for a replayed command.
[[nodiscard]] bool all_matches(Value root, std::span<const Segment> segments, Budget& budget,
                               const std::function<bool(Value)>& test);

}  // namespace quoris::types::json

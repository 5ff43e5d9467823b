// Consistency levels of a connection, as the CONSISTENCY command and `--consistency` name them.
//
// A node that runs alone holds every copy there is, so all levels mean the same; they are kept
// and shown all the same, because clients set them.
// Source: docs/guarantees.md, "Levels".
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string_view>

namespace quoris {

// Ordinals are on the wire: append only.
enum class Level : uint8_t { any = 0, one = 1, quorum = 2, all = 3, strong = 4 };

struct Consistency {
  Level read = Level::quorum;
  Level write = Level::quorum;
  bool operator==(const Consistency&) const = default;
};

// "ANY", "ONE", "QUORUM", "ALL", "STRONG".
[[nodiscard]] std::string_view level_name(Level level);
// Whatever the case.
[[nodiscard]] std::optional<Level> parse_level(std::string_view word);

// Returns the level that promises all that both do. QUORUM outranks STRONG: it trusts no clock.
[[nodiscard]] constexpr Level stricter(Level one, Level other) {
  for (const Level level : {Level::all, Level::quorum, Level::strong, Level::one}) {
    if (one == level || other == level) return level;
  }
  return Level::any;
}

}  // namespace quoris

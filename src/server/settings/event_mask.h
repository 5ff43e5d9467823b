// The value of notify-keyspace-events, and its letters.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::server {

// store::EventClass's bits, and two of our own above them.
using EventMask = uint32_t;
inline constexpr EventMask kOnKeyspace = 1U << 16;  // K
inline constexpr EventMask kOnKeyevent = 1U << 17;  // E

// The letters of the setting; nothing if one of them is none.
[[nodiscard]] std::optional<EventMask> parse_event_mask(std::string_view letters);
// As CONFIG GET shows them.
[[nodiscard]] std::string format_event_mask(EventMask mask);

}  // namespace quoris::server

// Times on the command line and in messages. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::tools::restore {

// Returns milliseconds since 1970. Takes Unix seconds or RFC 3339, both with an optional fraction.
// A time without a zone is refused, because the server and the operator may mean different zones.
[[nodiscard]] std::optional<int64_t> parse_time(std::string_view text);

// "2026-03-01T12:30:05.250Z".
[[nodiscard]] std::string format_time(int64_t time_ms);

}  // namespace quoris::tools::restore

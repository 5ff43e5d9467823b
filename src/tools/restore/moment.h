// Times on the command line and in messages. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::tools::restore {

inline constexpr std::string_view kTimeForms =
    "a valid time with a zone, written as '2026-03-01 13:30:05 +01:00' or '12:30 UTC', an age "
    "('10 minutes ago') or Unix seconds";

// Returns milliseconds since 1970. Takes a Unix time, an age, or a time with a zone, in the forms
// that docs/backup.md lists. Without a date, the day is today in that zone.
// A time without a zone is refused, because the server and the operator may mean different zones.
[[nodiscard]] std::optional<int64_t> parse_time(std::string_view text, int64_t now_ms);

// Returns the milliseconds of "90s", "1h30m" or "2 days". Refuses "1M".
[[nodiscard]] std::optional<int64_t> parse_duration(std::string_view text);

// Returns true if the text has one of these forms.
[[nodiscard]] bool is_time(std::string_view text);

// "2026-03-01T12:30:05.250Z".
[[nodiscard]] std::string format_time(int64_t time_ms);

}  // namespace quoris::tools::restore

// Error texts of the stream commands and options of Redis 8, as in Redis 8.8. The older ones are
// in command/errors.h.
#pragma once

#include <string>
#include <string_view>

#include "command/errors.h"

namespace quoris::command::errors {

// XDELEX and XACKDEL.
inline constexpr std::string_view kIdCountNotPositive =
    "ERR Number of IDs must be a positive integer";
inline constexpr std::string_view kTooFewIds =
    "ERR The `numids` parameter must match the number of arguments";
inline constexpr std::string_view kIdsMissing = "ERR IDS option is required";

// XNACK.
inline constexpr std::string_view kBadNackMode = "ERR mode must be SILENT, FAIL, or FATAL";
inline constexpr std::string_view kNackCountNotPositive = "ERR numids must be a positive integer";
inline constexpr std::string_view kTooFewNackIds = "ERR number of IDs doesn't match numids";
inline constexpr std::string_view kNackIdsMissing = "ERR syntax error, expected IDS keyword";
inline constexpr std::string_view kRetryCountNegative =
    "ERR Invalid RETRYCOUNT value, must be >= 0";

[[nodiscard]] inline std::string unknown_nack_option(std::string_view word) {
  return "ERR Unrecognized XNACK option '" + quoted(word) + "'";
}

// XREADGROUP CLAIM.
inline constexpr std::string_view kClaimOfXread =
    "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.";
inline constexpr std::string_view kMinIdleNotInteger =
    "ERR min-idle-time is not an integer or out of range";
inline constexpr std::string_view kMinIdleNegative = "ERR min-idle-time must be a positive integer";

// Redis has these options of XADD, and so no such error.
inline constexpr std::string_view kIdmpNotSupported =
    "ERR the IDMP and IDMPAUTO options of XADD are not supported";

}  // namespace quoris::command::errors

// Error texts of MSETEX, INCREX and BITOP, as in Redis 8.8. The older ones are in command/errors.h.
#pragma once

#include <string>
#include <string_view>

namespace quoris::command::errors {

inline constexpr std::string_view kBadPairCount = "ERR invalid numkeys value";
inline constexpr std::string_view kTooFewPairs = "ERR wrong number of key-value pairs";

inline constexpr std::string_view kInfiniteIncrement = "ERR BYFLOAT increment cannot be Infinity";
inline constexpr std::string_view kInfiniteValue = "ERR value cannot be Infinity";
inline constexpr std::string_view kBoundsCrossed = "ERR LBOUND can't be greater than UBOUND";
inline constexpr std::string_view kEnxWithoutExpiry = "ERR ENX flag requires an expiration";
inline constexpr std::string_view kAppliedOverflow = "ERR applied increment would overflow";
inline constexpr std::string_view kAppliedInfinite = "ERR applied increment would be Infinity";

[[nodiscard]] inline std::string operand_not_integer(std::string_view operand) {
  return "ERR " + std::string(operand) + " is not an integer or out of range";
}

[[nodiscard]] inline std::string operand_not_float(std::string_view operand) {
  return "ERR " + std::string(operand) + " is not a valid float";
}

[[nodiscard]] inline std::string bitop_needs_two_keys(std::string_view operation) {
  return "ERR BITOP " + std::string(operation) + " must be called with at least two source keys.";
}

}  // namespace quoris::command::errors

// The errors of expressions and pipelines, as clients see them.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "search/excerpt.h"

namespace quoris::search::pipeline_errors {

inline constexpr const char* kNoMemory =
    "OOM the query needs more memory than this node has for queries; ask for fewer rows or fields";
inline constexpr const char* kBadPartial = "ERR a node sent a malformed part of the result";
inline constexpr const char* kSyntax = "Syntax error in the expression near '{}'";
inline constexpr const char* kTooDeep = "ERR the expression is nested deeper than 128 levels";
inline constexpr const char* kTooLong = "ERR the expressions have more than 65536 nodes";
inline constexpr const char* kTooCostly = "ERR the expression processes too much text for one row";
inline constexpr const char* kStringTooLong = "ERR a computed string exceeds 16 MiB";
inline constexpr const char* kUnknownFunction = "Unknown function name '{}'";
inline constexpr const char* kArgumentCount = "Invalid number of arguments for function '{}'";
inline constexpr const char* kNoParameter = "No such parameter `{}`";
inline constexpr const char* kNotANumber = "Could not convert '{}' to a number";
inline constexpr const char* kNotAString = "Invalid type for an argument: expected a string";
inline constexpr const char* kBadFormat = "Unknown format specifier '{}'";
inline constexpr const char* kFormatArguments = "Not enough arguments for format";
inline constexpr const char* kMissingValue =
    "Could not find the value for a parameter name, consider using EXISTS if applicable for {}";

// Replaces the text's {} by the beginning of the client's word.
[[nodiscard]] inline Error make(std::string_view text, std::string_view word = {}) {
  std::string message(text);
  const size_t at = message.find("{}");
  if (at != std::string::npos) message.replace(at, 2, excerpt(word));
  return {Errc::invalid_argument, std::move(message)};
}

[[nodiscard]] inline Error no_memory() { return {Errc::no_space, kNoMemory}; }

}  // namespace quoris::search::pipeline_errors

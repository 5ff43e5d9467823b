// Error texts of the commands and options that come from Valkey, as valkey-server 9.1 words them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "command/errors.h"

namespace quoris::command::errors {

inline constexpr std::string_view kNoScriptToShow = "NOSCRIPT No matching script.";
inline constexpr std::string_view kNoScoresOnlyInZscan =
    "ERR NOSCORES option can only be used in ZSCAN";
inline constexpr std::string_view kBadVertexCount = "ERR invalid number of vertices";
inline constexpr std::string_view kTooFewVertices =
    "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices";
inline constexpr std::string_view kBadCommandLogType =
    "ERR type should be one of the following: slow, large-request, large-reply";

[[nodiscard]] inline std::string unknown_client_capability(std::string_view letters,
                                                           bool is_negated) {
  return std::string("ERR Unknown capa found in the ") + (is_negated ? "NOT-CAPA" : "provided") +
         " filter: " + quoted(letters);
}

[[nodiscard]] inline std::string redirect(std::string_view host, int64_t port) {
  return "REDIRECT " + std::string(host) + ':' + std::to_string(port);
}

}  // namespace quoris::command::errors

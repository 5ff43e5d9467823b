// The errors of queries in transactions.
#pragma once

#include <string_view>

namespace quoris::search::errors {

inline constexpr std::string_view kMalformedNodeQuery =
    "ERR another node sent a malformed search message; check that all nodes run the same release";

}  // namespace quoris::search::errors

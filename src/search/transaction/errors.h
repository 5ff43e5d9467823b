// The errors of queries in transactions.
#pragma once

#include <string_view>

namespace quoris::search::errors {

inline constexpr std::string_view kTooLongForTransaction =
    "ERR the query needs too much work for MULTI or a script; send it as a separate command";
inline constexpr std::string_view kNotBuiltForTransaction =
    "LOADING the index is not built yet; try again when FT.INFO shows indexing 0";
inline constexpr std::string_view kMalformedNodeQuery =
    "ERR another node sent a malformed search message; check that all nodes run the same release";

}  // namespace quoris::search::errors

// The filters of RedisJSON before 2.8.18, whose writes reach this node through a source or an AOF.
//
// In those releases a term with several matches has no value, and a filter on a scalar tests the
// scalar itself. find_matches() handles the second for a replayed write. Pure.
// Source: RedisJSON's json_path.rs, and its pull request 1542.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace quoris::types::json {

// For LeftOut.
inline constexpr std::string_view kVersionDependentWrite =
    "a JSON write whose filter may have had another effect in the source's RedisJSON";

// `version` is as in MODULE LIST: 20817 for 2.8.17.
[[nodiscard]] bool has_older_filters(int64_t version);

// Takes any command. Returns true for a JSON write that may select other values in those releases.
[[nodiscard]] bool depends_on_filter_version(std::span<const std::string_view> words);

}  // namespace quoris::types::json

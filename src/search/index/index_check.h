// Compares an index with one that is built afresh, for tests and the simulator.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "search/index/index.h"

namespace quoris::search {

// Describes the first difference between the index and the entries, which are all those with its
// prefixes. Keys for which `is_skipped` returns true may differ.
[[nodiscard]] std::optional<std::string> check_index(
    const Index& index, std::span<const store::Entry* const> entries,
    const std::function<bool(std::string_view)>& is_skipped = {});

}  // namespace quoris::search

// Estimates whether a SWAPDB is too large for a transaction across partitions, which rewrites each
// key while all partitions are locked.
#pragma once

#include <span>
#include <string_view>

namespace quoris::store {
class Store;
}

namespace quoris::server {

class Runtime;

inline constexpr std::string_view kSwapTooLarge =
    "ERR nothing was done: these databases are too large to swap atomically in a sharded cluster. "
    "After CONSISTENCY ORDER RELAXED, SWAPDB swaps them partition by partition";

// Judges by this node's replicas. Returns false for arguments that swap nothing.
[[nodiscard]] bool is_large_swap(const Runtime& runtime, const store::Store& store,
                                 std::span<const std::string_view> arguments);

}  // namespace quoris::server

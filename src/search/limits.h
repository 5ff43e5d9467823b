// The limits of definitions and queries. A request beyond one fails; nothing is truncated.
#pragma once

#include <cstddef>

namespace quoris::search {

inline constexpr size_t kFieldsMax = 1024;
inline constexpr size_t kDimensionsMax = 32'768;

inline constexpr int kDialectMax = 4;

// The nesting of a query or an expression.
inline constexpr size_t kDepthMax = 128;
// The nodes of a query, and also the terms that its wildcards and fuzzy words expand to.
inline constexpr size_t kQueryNodesMax = 65'536;

inline constexpr size_t kResultsMax = 1'000'000;
inline constexpr size_t kComputedStringBytesMax = size_t{16} << 20;

}  // namespace quoris::search

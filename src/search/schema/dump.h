// Reads the definitions in a dump.rdb of Quoris, or of Redis with RediSearch 2.10 to 8.8. Pure.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "rdb/index_data.h"
#include "search/schema/catalog.h"

namespace quoris::search {

// `kind` is like "a search index (FILTER is not supported)".
using OnRefusedIndex = std::function<void(const std::string& kind, std::string_view name)>;

// Leaves out the indexes that FT.CREATE would refuse, and keeps the others.
[[nodiscard]] Catalog read_dumped_catalog(const rdb::IndexData& data,
                                          const OnRefusedIndex& on_refused);

// Returns the `kind` for an index that was refused with this error.
[[nodiscard]] std::string refused_index_kind(std::string_view error);

}  // namespace quoris::search

// Creates the search indexes of a backup, a dump or another server at the target.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/left_out.h"
#include "rdb/index_data.h"
#include "tools/common/filler.h"
#include "tools/common/server_indexes.h"

namespace quoris::tools {

// Returns the encoded catalog of a dump.
[[nodiscard]] std::string catalog_of_dump(const rdb::IndexData& data, LeftOut& unsupported);

// Returns how many indexes it has created. An index or alias that differs at the target is replaced
// only if `replaces`. No document is deleted. REQUIRES: database 0 is selected.
[[nodiscard]] Result<uint64_t> write_indexes(Site& target, const IndexDefinitions& wanted,
                                             bool replaces, LeftOut& refused);

// Creates none if only some keys of database 0 are selected. `catalog` is encoded. Without
// `left_out`, a refused index is an error. If the filler verifies, this waits for the builds,
// which may fail or evict keys. REQUIRES: the filler has written `keys`.
[[nodiscard]] Status load_indexes(Filler& filler, const KeySource& keys, std::string_view catalog,
                                  const LineSink& print, LeftOut* left_out = nullptr);

// Returns true if the index has run out of memory at a primary. REQUIRES: database 0 is selected.
[[nodiscard]] Result<bool> has_index_failed(Site& site, const std::string& name);

// "2 search indexes".
[[nodiscard]] std::string counted_indexes(uint64_t count);

}  // namespace quoris::tools

// Reads the definitions of search indexes from a Quoris or Redis server, and compares them.
#pragma once

#include <string>
#include <vector>

#include "base/left_out.h"
#include "search/schema/catalog.h"
#include "tools/common/site.h"

namespace quoris::tools {

struct IndexDefinitions {
  search::Catalog catalog = {};
  // False for Redis, whose FT.INFO has neither aliases, EF_RUNTIME nor EPSILON.
  bool is_exact = true;
  std::string refusal = {};  // the error of FT._LIST, unless the server merely has no search
};

// Adds the indexes that Quoris could not create to `unsupported`.
[[nodiscard]] Result<IndexDefinitions> read_indexes(Site& site, LeftOut& unsupported);

// Returns the index that a RESP2 reply of FT.INFO describes.
[[nodiscard]] Result<search::Schema> schema_of_info(const resp::Value& info);

// Unless `is_exact`, this compares only what FT.INFO shows.
[[nodiscard]] bool is_same_index(search::Schema one, search::Schema other, bool is_exact);

// Returns one line for each index and alias that differs.
[[nodiscard]] std::vector<std::string> compare_indexes(const IndexDefinitions& source,
                                                       const IndexDefinitions& target,
                                                       bool allows_extra);

}  // namespace quoris::tools

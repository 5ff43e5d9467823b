// The manifest of an appendonlydir: which files make up the log, in their order. Pure.
//
//   file appendonly.aof.1.base.rdb seq 1 type b
//   file appendonly.aof.1.incr.aof seq 1 type i
//
// Files of type h are history. Names with odd characters stand in quotes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::tools::importing {

// Names without their directory.
[[nodiscard]] Result<std::vector<std::string>> files_of_manifest(std::string_view text);

}  // namespace quoris::tools::importing

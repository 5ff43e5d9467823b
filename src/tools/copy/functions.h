// Copies the libraries of functions, which each master of a Redis Cluster keeps for itself.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/copy/side.h"

namespace quoris::tools::copying {

using LibraryCode = std::map<std::string, std::string>;  // by the library's name

// Returns the libraries of all masters. Fails if two masters have different code under one name.
[[nodiscard]] Result<LibraryCode> read_functions(Side& side);

// Gives every master of the target exactly the source's libraries, and describes what differed.
[[nodiscard]] Result<std::vector<std::string>> repair_functions(Side& source, Side& target);

}  // namespace quoris::tools::copying

// The name of a field that clients see, together with its deprecated name from an earlier release.
//
// Writers report the same value under both names. docs/compatibility.md lists all pairs.
#pragma once

#include <string_view>

namespace quoris::server {

struct Aliased {
  std::string_view name;
  std::string_view alias;
};

}  // namespace quoris::server

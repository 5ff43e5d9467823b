// The first line of a script that says what it may do: "#!lua flags=no-writes,allow-oom".
//
// Source: redis.io, "Script flags"; errors as redis-server 7.0.15 has them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::script {

// Splitting the first line into words takes many times its size.
inline constexpr size_t kShebangBytesMax = 16UL << 10;

struct Shebang {
  uint32_t flags = 0;  // ScriptFlag
  size_t size = 0;     // of the line, without its end
};

// Nothing in it if there is no such line. The error is a reply's text.
[[nodiscard]] Result<Shebang, std::string> parse_shebang(std::string_view body);

// What a function may do, by the name of a ScriptFlag in any case. 0: there is none.
[[nodiscard]] uint32_t flag_named(std::string_view name);

// The names of the flags that are set, in Redis's order.
[[nodiscard]] std::vector<std::string_view> names_of_flags(uint32_t flags);

}  // namespace quoris::script

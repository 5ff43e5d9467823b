// What DUMP answers and RESTORE takes: a value, the version of its format, a checksum of both.
// Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory_guard.h"

namespace quoris::rdb {

// Versions of the format: the one that is written here, which Redis 7.0 has too, and the newest
// ones that are read, of Redis 8.8 and of Valkey 9. No version of Valkey has a number between them.
inline constexpr unsigned kVersionWritten = 10;
inline constexpr unsigned kNewestOfRedis = 14;
inline constexpr unsigned kNewestOfValkey = 80;

// Behind a value: makes a payload of it.
void append_footer(std::string& value);

// The value, its type first. Nothing: the checksum is wrong, or the version too new.
[[nodiscard]] std::optional<std::string_view> value_of(std::string_view payload);

// The texts of the libraries in what FUNCTION DUMP answers. Nothing: it is something else.
[[nodiscard]] std::optional<std::vector<std::string>> libraries_in(std::string_view payload,
                                                                   MemoryClaim* claim = nullptr);

}  // namespace quoris::rdb

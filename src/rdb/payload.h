// What DUMP answers and RESTORE takes: a value, the version of its format, a checksum of both.
// Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory_guard.h"

namespace quoris::rdb {

// Versions of the format. Any is read, as far as its types are known. Those from kVersionWritten,
// which is Redis 7.0's, to kVersionOfRedis88 are written.
inline constexpr unsigned kVersionWritten = 10;
inline constexpr unsigned kVersionOfRedis88 = 14;
// From this version on, the numbers of new types and opcodes are Valkey's.
inline constexpr unsigned kFirstVersionOfValkey = 80;

// Behind a value: makes a payload of it.
void append_footer(std::string& value, unsigned version = kVersionWritten);

// The value, its type first. Nothing: the checksum is wrong, or the type is an unknown one
// of Valkey.
[[nodiscard]] std::optional<std::string_view> value_of(std::string_view payload);

// The texts of the libraries in what FUNCTION DUMP answers. Nothing: it is something else.
[[nodiscard]] std::optional<std::vector<std::string>> libraries_in(std::string_view payload,
                                                                   MemoryClaim* claim = nullptr);

}  // namespace quoris::rdb

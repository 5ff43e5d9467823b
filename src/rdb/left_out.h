// Values that can't be taken: where they end, so that what follows is found. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "rdb/byte_reader.h"

namespace quoris::rdb {

// How reports name the state of XADD IDMP, while a cluster can't store it.
inline constexpr std::string_view kProducerIds = "a stream's ids of producers (IDMP)";

// Returns true if a value with this type byte can be read, or skipped with leave_out().
[[nodiscard]] bool is_known_type(uint8_t type, bool is_of_valkey);

// Describes any other byte that stands where a type does, with its name if that is known.
[[nodiscard]] std::string describe_unknown_code(uint8_t code, bool is_of_valkey);

// Reads over the value behind its type's byte. Returns what it is ("a value of the module type
// vectorset"); empty: unknown, so its end is as well.
[[nodiscard]] std::string leave_out(uint8_t type, ByteReader& reader);

// Returns "a value of the module type NAME".
[[nodiscard]] std::string describe_module_value(std::string_view name);

// What a module wrote behind its id, up to the end. False: it is damaged.
[[nodiscard]] bool skip_module_data(ByteReader& reader);

// What modules note of the key that follows. False: it is damaged.
[[nodiscard]] bool skip_key_metadata(ByteReader& reader);

}  // namespace quoris::rdb

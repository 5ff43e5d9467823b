// Values that can't be taken: where they end, so that what follows is found. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "rdb/byte_reader.h"

namespace quoris::rdb {

// How reports name the state of XADD IDMP, while a cluster can't store it.
inline constexpr std::string_view kProducerIds = "a stream's ids of producers (IDMP)";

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

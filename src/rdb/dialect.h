// The families of servers that can't read each other's RDB files and payloads.
//
// Redis and Valkey encode the TTLs of hash fields differently. Redis 8.8 and Valkey 9.1 changed the
// end of some listpack elements (store::has_two_back_lengths) without a new RDB version.
// Redis 8.8.5 and 8.10.4 and Valkey 9.1.3 went back to the older form, and read both.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace quoris::rdb {

// Sent between nodes. Append only.
enum class Dialect : uint8_t {
  redis = 0,   // up to 8.6; also Valkey before 9, and Quoris
  valkey = 1,  // 9.0
  redis_8_8 = 2,
  valkey_9_1 = 3,
};

// For REPLCONF version. Valkey aborts a snapshot at the first value that this version lacks.
inline constexpr std::string_view kValkeyVersionAnnounced = "9.2.0";

[[nodiscard]] constexpr bool is_valkey(Dialect dialect) {
  return dialect == Dialect::valkey || dialect == Dialect::valkey_9_1;
}

[[nodiscard]] constexpr bool has_short_back_lengths(Dialect dialect) {
  return dialect == Dialect::redis_8_8 || dialect == Dialect::valkey_9_1;
}

// Takes a name such as "redis-7.4" or "valkey-9.1.0". Returns nothing for any other text.
[[nodiscard]] std::optional<Dialect> dialect_of_server(std::string_view name);

}  // namespace quoris::rdb

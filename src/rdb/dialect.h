// Redis and Valkey encode the TTLs of hash fields differently, and neither reads the other's form.
#pragma once

#include <cstdint>

namespace quoris::rdb {

enum class Dialect : uint8_t { redis, valkey };

}  // namespace quoris::rdb

// The arguments of commands that name fields behind the word FIELDS and their number. Pure.
//
// Source: the pages of HEXPIRE, HTTL, HGETEX and HSETEX at redis.io; replies as redis-server 8.8
// gives them. NX and XX of HSETEX are Valkey's.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "command/args.h"
#include "command/keys/expire_key.h"

namespace quoris::command {

using Words = std::span<const std::string_view>;

// FIELDS, a number and just so many fields: HTTL, HPERSIST, HGETDEL.
[[nodiscard]] Parsed<Words> parse_fields(Words words);

// HEXPIRE's words behind the time, in any order.
struct ExpireFields {
  Words fields;
  ExpireConditions conditions;
};

[[nodiscard]] Parsed<ExpireFields> parse_expire_fields(Words words);

// Those of HGETEX and HSETEX behind the key, in any order.
struct TimedFields {
  Words fields;                   // for HSETEX with their values
  bool only_new = false;          // FNX
  bool only_present = false;      // FXX
  bool only_new_key = false;      // NX
  bool only_present_key = false;  // XX
  bool has_time = false;
  bool keeps_time = false;                  // KEEPTTL
  int64_t expire_at_ms = store::kNoExpiry;  // of has_time: PERSIST has none
};

enum class TimedCommand : uint8_t { hgetex, hsetex };

[[nodiscard]] Parsed<TimedFields> parse_timed_fields(Words words, TimedCommand command,
                                                     int64_t now_ms);

// When a field goes. What dump.rdb can't hold is refused.
[[nodiscard]] Parsed<int64_t> field_time(const ExpiryRequest& request, int64_t now_ms,
                                         std::string_view command_name);

}  // namespace quoris::command

// The settings of redis.conf that Quoris doesn't have, so that whoever brings a file of Redis is
// told that the name is right and the setting is not there.
//
// Source: CONFIG GET * of redis-server 7.0.15, 7.2, 7.4 and 8.8 and of Valkey 8 and 9, and the
// directives of their config files that CONFIG doesn't know.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace quoris::server {

// Whatever the case.
[[nodiscard]] bool is_redis_only_setting(std::string_view name);

// Redis has it, Quoris doesn't, and a server with these words for it is the same without them
// (`rdbcompression yes`, `tls-port 0`). Whatever the case.
[[nodiscard]] bool changes_nothing_here(std::string_view name, std::span<const std::string> words);

// What CONFIG SET of redis-server says to a setting that only Redis has.
enum class ConfigSet : uint8_t { takes, refuses_fixed, refuses_protected, does_not_know };

// REQUIRES: is_redis_only_setting(name).
[[nodiscard]] ConfigSet config_set_in_redis(std::string_view name);

// Some settings have two names in Redis (slave-read-only): returns the newer one, in lower case.
[[nodiscard]] std::string newer_redis_name(std::string_view name);

// What to use instead, as a clause; empty: nothing. Whatever the case.
[[nodiscard]] std::string_view instead_of_redis_setting(std::string_view name);

}  // namespace quoris::server

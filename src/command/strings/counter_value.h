// A string as a counter: how INCR, INCRBYFLOAT and INCREX read and write it.
#pragma once

#include <optional>
#include <string>

#include "base/text.h"
#include "command/data_context.h"

namespace quoris::command {

[[nodiscard]] inline std::optional<int64_t> integer_of(const store::Entry& entry) {
  const store::StringView value = entry.string();
  if (value.is_integer) return value.integer;
  return parse_int64(value.bytes);
}

[[nodiscard]] inline std::optional<long double> long_double_of(const store::Entry& entry) {
  const store::StringView value = entry.string();
  if (value.is_integer) return static_cast<long double>(value.integer);
  return parse_long_double(value.bytes);
}

// Stores the result of an increment and publishes its keyspace event.
inline void put_integer_counter(DataContext& context, const store::HashedKey& key, int64_t value,
                                int64_t expire_at_ms) {
  context.writer().put_string(
      key, {.encoding = store::Encoding::integer, .integer = value, .bytes = {}}, expire_at_ms);
  context.notify(store::EventClass::string, "incrby", key.bytes);
}

// The same for a decimal number, which is stored as text.
inline void put_decimal_counter(DataContext& context, const store::HashedKey& key,
                                std::string_view text, int64_t expire_at_ms) {
  const auto encoding =
      text.size() <= store::kEmbstrMax ? store::Encoding::embstr : store::Encoding::raw;
  context.writer().put_string(key, {.encoding = encoding, .bytes = text}, expire_at_ms);
  context.notify(store::EventClass::string, "incrbyfloat", key.bytes);
}

}  // namespace quoris::command

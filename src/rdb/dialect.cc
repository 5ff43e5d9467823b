#include "rdb/dialect.h"

#include <utility>

#include "base/text.h"

namespace quoris::rdb {

std::optional<Dialect> dialect_of_server(std::string_view name) {
  const auto take_until = [&name](char separator) {
    const std::string_view part = name.substr(0, name.find(separator));
    name.remove_prefix(part.size() + size_t{part.size() < name.size()});
    return part;
  };
  const std::string_view family = take_until('-');
  const std::optional<uint64_t> major_number = parse_uint64(take_until('.'));
  const std::optional<uint64_t> minor_number = parse_uint64(take_until('.'));
  if (!major_number || !minor_number) return std::nullopt;
  using Version = std::pair<uint64_t, uint64_t>;
  const Version version(*major_number, *minor_number);
  if (family == "redis") return version >= Version(8, 8) ? Dialect::redis_8_8 : Dialect::redis;
  if (family != "valkey") return std::nullopt;
  if (version >= Version(9, 1)) return Dialect::valkey_9_1;
  return version >= Version(9, 0) ? Dialect::valkey : Dialect::redis;
}

}  // namespace quoris::rdb

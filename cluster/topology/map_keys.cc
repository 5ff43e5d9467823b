#include "cluster/topology/map_keys.h"

#include <algorithm>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

namespace {

constexpr MapKeyRow kMapKeyRows[] = {
#define QUORIS_KEY(constant, name, suffix, Value, owner, lifetime) \
  {name, KeySuffix::suffix, KeyOwner::owner, KeyLifetime::lifetime},
#include "cluster/topology/map_keys.def"
#undef QUORIS_KEY
};

}  // namespace

std::span<const MapKeyRow> map_key_rows() { return kMapKeyRows; }

const MapKeyRow* find_map_key_row(std::string_view key) {
  const auto* const found = std::ranges::find_if(kMapKeyRows, [key](const MapKeyRow& row) {
    if (row.suffix == KeySuffix::none) return key == row.name;
    if (row.suffix == KeySuffix::other) return key.starts_with(row.name);
    return node_in_key(key, row.name).has_value();
  });
  return found == std::end(kMapKeyRows) ? nullptr : found;
}

std::optional<NodeNumber> node_in_key(std::string_view key, std::string_view prefix) {
  if (!key.starts_with(prefix)) return std::nullopt;
  const std::optional<uint64_t> number = parse_uint64(key.substr(prefix.size()));
  if (!number || *number > kNodeNumberMax) return std::nullopt;
  return static_cast<NodeNumber>(*number);
}

}  // namespace quoris::topology

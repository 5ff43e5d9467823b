#include "cluster/topology/rejoin.h"

#include <fmt/format.h>

namespace quoris::topology {

bool is_rejoining(const ClusterMap& map, const Member& member) {
  const SetSetting mark = mark_rejoining(member);
  const std::string* const value = map.find_setting(mark.name);
  return value != nullptr && *value == mark.value;
}

SetSetting mark_rejoining(const Member& member) {
  return {.name = fmt::format("{}{}", kRejoinOf, raw(member.number)),
          .value = std::to_string(raw(member.boot))};
}

}  // namespace quoris::topology

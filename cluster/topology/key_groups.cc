#include "cluster/topology/key_groups.h"

#include <algorithm>
#include <string>

#include "cluster/topology/slots_ports.h"

namespace quoris::topology {

std::string_view key_groups_of(const ClusterMap& map) {
  return map.get(kKeyGroupsSetting).value_or("");
}

// check() has validated the text.
KeyLayout planned_key_layout(const ClusterMap& map) {
  return KeyLayout::parse(key_groups_of(map)).value();
}

KeyLayout key_layout_in(const ClusterMap& map) {
  return map.partitions.size() > 1 ? planned_key_layout(map) : KeyLayout();
}

bool is_key_groups_text(std::string_view text) {
  const Result<KeyLayout> layout = KeyLayout::parse(text);
  return layout && layout->text() == text;
}

std::string_view key_groups_obstacle(const ClusterMap& map, std::string_view wanted) {
  if (wanted == key_groups_of(map)) return {};
  if (map.partitions.size() > 1) return kKeyGroupsAreFixed;
  const auto has_slots = [&map](const Member& member) { return serves_slots(map, member); };
  if (!wanted.empty() && std::ranges::any_of(map.members, has_slots)) {
    return "a member has a slots port or the client mode slots, whose clients ignore key groups";
  }
  return {};
}

}  // namespace quoris::topology

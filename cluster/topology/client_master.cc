#include "cluster/topology/client_master.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/assert.h"

namespace quoris::topology {

namespace {

std::string handover_prefix(const ClusterMap& map) {
  return std::to_string(raw(map.partitions.front().epoch)) + ' ';
}

NodeNumber recorded_client_master(const ClusterMap& map) {
  if (!map.has(kClientMasterSetting)) return NodeNumber{1};
  const uint64_t number = map.get(kClientMasterSetting).value_or(0);
  return number <= kNodeNumberMax ? static_cast<NodeNumber>(number) : kNoNode;
}

}  // namespace

NodeNumber client_master(const ClusterMap& map) {
  QUORIS_ASSERT(map.is_founded());
  if (map.partitions.size() == 1) return map.partitions.front().primary.node;
  const Member* const recorded = map.find(recorded_client_master(map));
  // A member that is leaving still serves clients, but is the second choice.
  for (const MemberState state : {MemberState::up, MemberState::leaving}) {
    if (recorded != nullptr && recorded->state == state) return recorded->number;
    const auto successor = std::ranges::find(map.members, state, &Member::state);
    if (successor != map.members.end()) return successor->number;
  }
  return recorded != nullptr ? recorded->number : map.members.front().number;
}

std::optional<ReplaceSetting> record_client_master(const ClusterMap& map, NodeNumber master) {
  const bool needs_record = map.shares_data() && map.partitions.size() > 1;
  if (!needs_record || master == recorded_client_master(map)) return std::nullopt;
  return replace_key(map, kClientMasterSetting, raw(master));
}

SetSetting request_handover(const ClusterMap& map) {
  return set_key(kHandoverSetting, handover_prefix(map) + std::to_string(raw(map.version)));
}

std::string_view handover_request(const ClusterMap& map) {
  const std::optional<std::string_view> value = map.get(kHandoverSetting);
  if (!value || map.partitions.size() != 1) return {};
  return value->starts_with(handover_prefix(map)) ? *value : std::string_view();
}

}  // namespace quoris::topology

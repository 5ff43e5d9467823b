#include "cluster/topology/client_master.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/text.h"

namespace quoris::topology {

namespace {

constexpr std::string_view kClientMasterSetting = "client-master";
// The value is "<epoch> <map version>".
constexpr std::string_view kHandoverSetting = "handover-request";

std::string handover_prefix(const ClusterMap& map) {
  return std::to_string(raw(map.partitions.front().epoch)) + ' ';
}

NodeNumber recorded_client_master(const ClusterMap& map) {
  const std::string* const value = map.find_setting(kClientMasterSetting);
  if (value == nullptr) return NodeNumber{1};
  const uint64_t number = parse_uint64(*value).value_or(0);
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
  const std::string* const seen = map.find_setting(kClientMasterSetting);
  return ReplaceSetting{.name = std::string(kClientMasterSetting),
                        .seen = seen == nullptr ? std::nullopt : std::optional(*seen),
                        .value = std::to_string(raw(master))};
}

SetSetting request_handover(const ClusterMap& map) {
  return {.name = std::string(kHandoverSetting),
          .value = handover_prefix(map) + std::to_string(raw(map.version))};
}

std::string_view handover_request(const ClusterMap& map) {
  const std::string* const value = map.find_setting(kHandoverSetting);
  if (value == nullptr || map.partitions.size() != 1) return {};
  return value->starts_with(handover_prefix(map)) ? *value : std::string_view();
}

}  // namespace quoris::topology

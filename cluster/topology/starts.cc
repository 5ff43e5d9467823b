#include "cluster/topology/starts.h"

#include <fmt/format.h>

#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::topology {

namespace {

struct CommittedStart {
  BootNumber boot{0};
  uint64_t token = 0;

  bool operator==(const CommittedStart&) const = default;
  static constexpr FieldList<&CommittedStart::boot, &CommittedStart::token> kFields{};
};

std::string start_setting(const Member& member) {
  return fmt::format("{}{}", kStartOf, raw(member.number));
}

std::optional<CommittedStart> committed_start(const ClusterMap& map, const Member& member) {
  const std::string* const value = map.find_setting(start_setting(member));
  return value == nullptr ? std::nullopt : decode_fields<CommittedStart>(*value);
}

}  // namespace

bool lacks_committed_start(const ClusterMap& map, const Member& member, const Starts& starts) {
  if (starts.tokens.empty()) return false;
  if (starts.boot < member.boot) return true;
  const std::optional<CommittedStart> start = committed_start(map, member);
  if (!start || start->boot > starts.boot || QUORIS_PLANTED("identity: only boots are compared")) {
    return false;
  }
  const uint64_t age = raw(starts.boot) - raw(start->boot);
  return age < starts.tokens.size() &&
         starts.tokens[starts.tokens.size() - 1 - age] != start->token;
}

std::optional<MapChange> announce_start(const ClusterMap& map, const Member& member,
                                        const Starts& starts) {
  if (starts.tokens.empty() || start_count(starts.boot) <= 1) return std::nullopt;
  const CommittedStart start{.boot = starts.boot, .token = starts.tokens.back()};
  if (committed_start(map, member) == start) return std::nullopt;
  return SetSetting{.name = start_setting(member), .value = encode_fields(start)};
}

}  // namespace quoris::topology

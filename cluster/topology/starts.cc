#include "cluster/topology/starts.h"

#include "base/planted.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::topology {

bool lacks_committed_start(const ClusterMap& map, const Member& member, const Starts& starts) {
  if (starts.tokens.empty()) return false;
  if (starts.boot < member.boot) return true;
  const std::optional<CommittedStart> start = map.get(kStartOf.of(member.number));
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
  if (map.get(kStartOf.of(member.number)) == start) return std::nullopt;
  return set_key(kStartOf.of(member.number), start);
}

}  // namespace quoris::topology

// The feature gate for rolling upgrades: a feature is on while every member's release has it.
//
// The answer comes from the release that each member has announced in the map, so all nodes with
// the same map agree. Members that are down or joining count. A feature goes off again if a member
// is downgraded, which is possible until data that needs the newer release has been stored
// (control/bootstrap/admission.h). Pure.
#pragma once

#include <cstdint>
#include <string_view>

namespace quoris::topology {

struct ClusterMap;
struct Member;

// Each has its release in first_release_with() of features.cc. Not persisted and not sent.
enum class Feature : uint8_t {
  // A new member may get the number of a former one. All supported releases have this, but it
  // decides whether a map change is refused, and stored changes must replay with the same result.
  number_reuse,
  declarations,    // the cluster adopts the settings that its members are started with
  wait_turns,      // primaries order the blocked clients of all nodes
  disk_levels,     // members notify each other of full disks
  disk_queries,    // STATUS DISKS has a notification of its own
  bundles,         // a forwarded pipeline is one request
  sentinel_ports,  // members announce their `sentinel-port`
  healing,         // the leader vacates dead members, and marks newcomers
  key_moves,       // store::DataFormat::key_moves
  search,          // store::DataFormat::search, and the requests of queries
  lasting_locks,   // a primary continues a batch of transactions in its next epoch
  query_jobs,      // primaries run a query's slices unasked, fold its rows, and serve deep pages
  index_states,    // gossip carries each member's IndexState
  query_settings,  // members obey the `search-*` settings, and the COUNT of FT.DROPINDEX
  client_limits,   // members tell each other of their memory, and of requests that endanger them
  safe_healing,    // moves are checked by size; losses and outdated directories are detected
  dismissals,      // a former client master tells when its clients have left
  script_returns,  // the sequencer tells whether a script has stayed in its partition
  slot_bundles,    // bundles go on behind a push, and exist in a sharded cluster
  offset_queries,  // the client master tells other members all replication offsets
  key_groups,      // store::DataFormat::key_groups, and the map's rules for `key-groups`
};

// Is set, for good, once a member has stored a rename mutation. This release doesn't read it, but
// members of 0.4.0 do, to refuse nodes of 0.2.0.
inline constexpr std::string_view kRenamesSetting = "rename-mutations";

// The same, once a member has stored a JSON document or a Bloom filter.
inline constexpr std::string_view kModuleTypesSetting = "module-types";

// The same, once a user of the map has had the rule strict-order.
inline constexpr std::string_view kOrderRulesSetting = "acl-strict-order";

// Is set, for good, once a member has stored a move_key mutation. Releases before 0.5.0 cannot
// connect from then on.
inline constexpr std::string_view kKeyMovesSetting = "key-moves";

// The same, once a member has stored the definition of an index.
inline constexpr std::string_view kIndexesSetting = "search-indexes";

// Mirrors the journal's state: "rendering", "following" or "off", and a number that is never used
// again.
inline constexpr std::string_view kJournalSetting = "journal";

[[nodiscard]] bool release_supports(std::string_view release, Feature feature);

[[nodiscard]] bool supports(const Member& member, Feature feature);

// False for a map without members. Takes time linear in the number of members.
[[nodiscard]] bool supports(const ClusterMap& map, Feature feature);

}  // namespace quoris::topology

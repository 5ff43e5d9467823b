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
  large_transfers,    // bytes that move count as progress of a request
  cold_eviction,      // the full node decides when primaries refuse writes
  staged_resyncs,     // resyncs spill to disk, survive flushes, and send renamed values in parts
  directed_messages,  // messages go only to nodes with subscribers
  number_reuse,       // a new member may get the number of a former one
  client_filters,     // CLIENT KILL sends its filters to the nodes of its ids
  host_ids,           // members announce the machine that they run on
  shared_link,        // every node knows the status of the REPLICAOF link
  snapshot_reads,     // a read of several partitions validates its parts against all writes
  primary_rack,       // primaries are preferred in one rack
  pop_deadlines,      // a delayed blocking pop takes nothing that was pushed after it was sent
  absent_watches,     // WATCH gets a token for an absent key, and grants carry the valid tokens
  handover_requests,  // the primary of the only partition hands over when the map asks for it
  swap_records,       // SWAPDB replicates a record instead of the keys
  declarations,       // the cluster adopts the settings that its members are started with
  wait_turns,         // primaries order the blocked clients of all nodes
  disk_levels,        // members notify each other of full disks
  bundles,            // a forwarded pipeline is one request
  splitting,          // one partition can split into the cluster's capacity
  journal,            // store::DataFormat::journal, and all requests and messages about followers
  sentinel_ports,     // members announce their `sentinel-port`
  healing,            // the leader vacates dead members, and marks newcomers
  key_moves,          // store::DataFormat::key_moves
  search,             // store::DataFormat::search, and the requests of queries
};

// Is set, for good, once a member has stored a rename mutation. This release doesn't read it, but
// members of 0.3.0 and 0.4.0 do, to refuse nodes of 0.2.0.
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
// again. Once it is set, releases before 0.4.0 cannot connect.
inline constexpr std::string_view kJournalSetting = "journal";

[[nodiscard]] bool release_supports(std::string_view release, Feature feature);

[[nodiscard]] bool supports(const Member& member, Feature feature);

// False for a map without members. Takes time linear in the number of members.
[[nodiscard]] bool supports(const ClusterMap& map, Feature feature);

}  // namespace quoris::topology

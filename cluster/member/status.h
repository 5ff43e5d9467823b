// Cluster status for commands and INFO: plain data that Member fills in for one command.
//
// Commands show the map through topology's own structs; these structs add what the map doesn't
// hold. Do not keep them: the map may change whenever a long command yields.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "cluster/bus/link_counters.h"
#include "cluster/member/contract/memory.h"
#include "cluster/member/contract/stats.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/slots_ports.h"

namespace quoris::member {

// A member's state in the map, or `suspect` if gossip suspects the member.
enum class DisplayState : uint8_t { joining, alive, suspect, down, stale, leaving };

// Returns the name that NODES prints: JOINING, ALIVE, SUSPECT, DOWN, STALE or LEAVING.
[[nodiscard]] std::string_view name_of(DisplayState state);
[[nodiscard]] DisplayState display_state(topology::MemberState state);

struct MemberStatus {
  DisplayState state = DisplayState::alive;
  bool is_linked = true;  // the member has a link; always true for this node

  bool operator==(const MemberStatus&) const = default;
};

// The cluster as one node currently sees it. A standalone node, or one that has not joined yet,
// sees only itself, without slots.
struct ClusterView {
  const topology::ClusterMap* shared = nullptr;  // the cluster's map; if null, `lone` is used
  topology::ClusterMap lone;  // the map of a node outside any cluster, which lists only that node
  NodeNumber self = topology::kNoNode;
  NodeNumber leader = topology::kNoNode;  // kNoNode if none is known
  std::vector<MemberStatus> statuses;     // one per entry of map().members, in order
  bool is_for_tls = false;                // the client uses TLS, so it is shown the TLS ports
  // This node's slots ports, if the client is on one of them. It is then shown only slots ports.
  std::optional<topology::SlotsPorts> slots_ports = {};
  // If set, the client sees one shard with this master, and all other members as its replicas.
  NodeNumber master = topology::kNoNode;

  [[nodiscard]] const topology::ClusterMap& map() const {
    return shared != nullptr ? *shared : lone;
  }
};

// A node's load. It spreads with gossip probes, so other nodes see values a few seconds old.
struct NodeLoad {
  uint64_t memory = 0;         // bytes that count against `maxmemory`
  uint64_t maxmemory = 0;      // 0: no limit
  uint64_t ops_per_s = 0;      // commands per second
  uint64_t default_limit = 0;  // the limit of the data if `maxmemory` is 0
  uint64_t ceiling = 0;        // the limit of the heap; 0: none, or unknown
  bool is_oversized = false;   // its data or its `maxmemory` has raised the ceiling

  [[nodiscard]] uint64_t data_limit() const { return maxmemory != 0 ? maxmemory : default_limit; }
};

// The extra fields that NODES FULL shows for a member. An empty value is unknown on this node.
struct MemberDetails {
  std::optional<uint64_t> incarnation{};
  std::optional<uint64_t> lease_left_ms{};   // only the leader knows it for other members
  std::optional<int64_t> clock_offset_us{};  // the member's wall clock minus this node's
  std::optional<uint64_t> round_trip_us{};
  std::optional<uint64_t> map_version{};  // the version that the member has applied
  std::optional<uint64_t> keys{};         // the member's key count
  std::optional<uint32_t> behind{};  // partitions that the member leads with a replica out of sync
  std::optional<NodeLoad> load{};
  std::string_view raft = "none";  // "voter", "learner" or "none"
  // How many more replicas can fail before a partition that the member leads loses its majority.
  std::optional<uint32_t> spare_replicas{};
  // True if a takeover on the member is waiting because replicas may have lost acknowledged writes.
  bool has_damaged_replicas = false;
  // True if a partition that the member leads is in a takeover, or has no majority in sync.
  bool is_interrupted = false;
  bool is_loading = false;  // the member has been reading its data from disk for some time
  uint64_t down_us = 0;     // for how long this node has seen the member down
};

// --- links --------------------------------------------------------------------------------------

// Totals over all links.
struct BusStats {
  uint64_t sent = 0;
  uint64_t received = 0;
  uint64_t queue_full = 0;  // messages refused because a queue was full
  size_t connections = 0;
  size_t queued_bytes = 0;
  bus::LinkTroubles troubles;
};

// One direction of an open link.
struct OpenLinkStatus {
  std::string identity;  // the peer's identity
  bool began_here = false;
  uint64_t open_for_us = 0;
  size_t queued_bytes = 0;
};

// Message counters and current queue sizes for one peer and one kind of link.
struct TrafficStats {
  std::string node;  // the peer's name, or else its number or identity
  NodeNumber number{0};
  std::string_view link;  // control, data, bulk
  size_t open = 0;        // open connections
  size_t queued_messages = 0;
  size_t queued_bytes = 0;
  bus::LinkCounters counters{};
};

struct FaultStatus {
  bool is_enabled = false;
  bool is_failed = false;
  std::vector<std::string> rules{};  // in FAULT syntax
  std::vector<TrafficStats> links{};
};

// --- replicas ------------------------------------------------------------------------------------

// This node's replica of a partition. Valid until the next turn.
struct LocalReplica {
  const topology::Partition& entry;  // the map entry that the data path currently uses
  bool is_led = false;               // this node is the primary
  bool is_complete = false;          // the replica lacks at most the latest changes
  bool is_in_sync = false;
  double received_share = 0;  // of the primary's data
  Position position;
};

struct ReplicationStatus {
  ReplicationStats total;
  ResyncCounts resyncs;
  uint64_t reads_agreed = 0;  // reads that replicas answered while the primary was silent
  uint64_t retries = 0;       // requests sent again after their primary was lost
  size_t memory = 0;
  MemoryUse budgeted;            // the parts of `memory` that the memory budget names
  bool may_store_hints = false;  // this node may accept writes as hints
  size_t pending_hints = 0;
  uint64_t lost_writes = 0;  // writes that lost a conflict
  size_t tombstones = 0;
  bool is_anti_entropy_paused = false;
};

// --- INFO raft, INFO gossip ---------------------------------------------------------------------

struct RaftStatus {
  std::string_view role;
  Term term{0};
  NodeNumber leader{0};
  LogIndex commit_index{0};
  LogIndex applied_index{0};
  LogIndex durable_index{0};
  LogIndex last_index{0};
  uint64_t log_bytes = 0;
  std::vector<NodeNumber> voters;
  std::vector<NodeNumber> learners;
  uint64_t lease_left_us = 0;
  uint64_t elections_won = 0;
  uint64_t leases_granted = 0;
  uint64_t leases_denied = 0;
  uint64_t proposals = 0;
  uint64_t proposals_refused = 0;
};

struct GossipStats {
  size_t members = 0;
  size_t alive = 0;
  size_t suspect = 0;
  size_t down = 0;
  uint64_t probes = 0;
  uint64_t probes_failed = 0;
  uint64_t help_asked = 0;
  uint64_t accusations = 0;
  uint64_t declared_down = 0;
  uint64_t refutations = 0;
  uint32_t local_health = 0;  // 0 means healthy
  size_t news = 0;
  uint64_t late = 0;
  uint64_t late_us_max = 0;
  uint64_t malformed = 0;
  uint64_t strangers = 0;
  uint64_t stale_lives = 0;
  uint64_t dropped = 0;
};

}  // namespace quoris::member

// What commands and INFO show of the cluster: plain data that Member fills for one command.
//
// Of the map they show topology's own structs; here stands what the map can't know. Nothing of it
// is kept: while a long command breathes, the map may change under it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "cluster/bus/link_counters.h"
#include "cluster/member/contract/stats.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::member {

// The map's state of a member, but for a suspicion of gossip.
enum class DisplayState : uint8_t { joining, alive, suspect, down, stale, leaving };

// As NODES writes it: JOINING, ALIVE, SUSPECT, DOWN, STALE, LEAVING.
[[nodiscard]] std::string_view name_of(DisplayState state);
[[nodiscard]] DisplayState display_state(topology::MemberState state);

struct MemberStatus {
  DisplayState state = DisplayState::alive;
  bool is_linked = true;  // messages can be sent there; this node: always

  bool operator==(const MemberStatus&) const = default;
};

// The cluster as one node sees it now. A node that nobody has let in yet sees itself alone, without
// slots, and so does one that runs alone.
struct ClusterView {
  const topology::ClusterMap* shared = nullptr;  // null: `lone` it is
  topology::ClusterMap lone;                     // of a node that is no member: it alone
  NodeNumber self = topology::kNoNode;
  NodeNumber leader = topology::kNoNode;  // none is known
  std::vector<MemberStatus> statuses;     // of map().members, in their order
  bool is_for_tls = false;  // the client that is to see it speaks TLS, and is told ports for that
  // If set, the client sees one shard with this master, and all other members as its replicas.
  NodeNumber master = topology::kNoNode;

  [[nodiscard]] const topology::ClusterMap& map() const {
    return shared != nullptr ? *shared : lone;
  }
};

// How much a node has to do. Others hear it with each probe, so it is some seconds old.
struct NodeLoad {
  uint64_t memory = 0;     // bytes that count against `maxmemory`
  uint64_t maxmemory = 0;  // 0: no limit
  uint64_t ops_per_s = 0;  // commands
};

// What NODES FULL shows of a member beside that. Nothing: not known here.
struct MemberDetails {
  std::optional<uint64_t> incarnation{};
  std::optional<uint64_t> lease_left_ms{};   // its own; of others the leader knows it
  std::optional<int64_t> clock_offset_us{};  // its wall clock less this node's
  std::optional<uint64_t> round_trip_us{};
  std::optional<uint64_t> map_version{};  // that it has applied
  std::optional<uint64_t> keys{};         // that it holds
  std::optional<uint32_t> behind{};       // partitions that it leads, with copies not in line
  std::optional<NodeLoad> load{};
  std::string_view raft = "none";  // voter, learner
  // In-sync replicas beyond a majority, in the weakest partition that the member leads.
  std::optional<uint32_t> spare_replicas{};
  // A takeover there waits because replicas may have lost acknowledged writes (a power cut).
  bool has_damaged_replicas = false;
};

// --- links --------------------------------------------------------------------------------------

// All links together.
struct BusStats {
  uint64_t sent = 0;
  uint64_t received = 0;
  uint64_t queue_full = 0;  // messages that were not taken
  size_t connections = 0;
  size_t queued_bytes = 0;
  bus::LinkTroubles troubles;
};

// One direction of an open link.
struct OpenLinkStatus {
  std::string identity;  // of the peer
  bool began_here = false;
  uint64_t open_for_us = 0;
  size_t queued_bytes = 0;
};

// What became of messages with one peer over one kind of link, and what waits there now.
struct TrafficStats {
  std::string node;  // by name if it has said one
  NodeNumber number{0};
  std::string_view link;  // control, data, bulk
  size_t open = 0;        // connections
  size_t queued_messages = 0;
  size_t queued_bytes = 0;
  bus::LinkCounters counters{};
};

struct FaultStatus {
  bool is_enabled = false;
  bool is_failed = false;
  std::vector<std::string> rules{};  // as FAULT takes them
  std::vector<TrafficStats> links{};
};

// --- copies -------------------------------------------------------------------------------------

// This node's part in a partition, until the next turn.
struct LocalReplica {
  const topology::Partition& entry;  // of the map, as far as the data path has followed it
  bool is_led = false;               // commands run here
  bool is_complete = false;          // it may lack the latest changes, and no others
  bool is_in_sync = false;
  Position position;
};

struct ReplicationStatus {
  ReplicationStats total;
  ResyncCounts resyncs;
  uint64_t reads_agreed = 0;     // that copies have answered while the primary was silent
  size_t memory = 0;             // Replication::memory()
  size_t backlog_bytes = 0;      // the part of it that is the replication backlog
  bool may_store_hints = false;  // this node may take writes in the place of primaries
  size_t pending_hints = 0;
  uint64_t lost_writes = 0;  // conflicts
  size_t tombstones = 0;     // that are remembered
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
  uint32_t local_health = 0;  // 0: well
  size_t news = 0;
  uint64_t late = 0;
  uint64_t late_us_max = 0;
  uint64_t malformed = 0;
  uint64_t strangers = 0;
  uint64_t stale_lives = 0;
  uint64_t dropped = 0;
};

}  // namespace quoris::member

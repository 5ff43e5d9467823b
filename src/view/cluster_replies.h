// The replies of CLUSTER INFO, NODES, SLOTS and SHARDS, in the formats of redis-server 7.0.15.
// Cluster clients build their slot maps from them.
//
// A view with a master is shown as one shard. In any other view every node is a `master`, because
// each is primary of some slots and replica of others. A master's epoch is the highest one among
// the partitions of its slots.
// Ping and pong times are always 0: clients ignore them, and constant replies can be cached.
// A client gets the TLS port or the plain port, to match its own connection (tls_ports.h).
// On a slots port it gets slots ports. Only SLOTS lists replicas there: NODES and SHARDS can't
// express that replicas differ between the slots of a master.
// A host name fills both the address and the hostname field, because some clients read only one.
// Pure, over ClusterView. Source: redis.io CLUSTER INFO, NODES, SLOTS, SHARDS;
// compared with redis-server in redis-tests/routing/test_cluster_commands.py.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_writer.h"
#include "view/cluster_view.h"

namespace quoris::server {

// Returns one newline-terminated line per node.
[[nodiscard]] std::string cluster_nodes_text(const ClusterView& view);

// Returns the same lines without newlines, in map order.
[[nodiscard]] std::vector<std::string> cluster_nodes_lines(const ClusterView& view);

// If `with_replicas` is set, each slot range lists its primary and then the replicas that are not
// down. Otherwise a range ends only where the primary changes.
void write_cluster_slots(resp::ReplyWriter& reply, const ClusterView& view, bool with_replicas);
void write_cluster_shards(resp::ReplyWriter& reply, const ClusterView& view);

// The statistics of CLUSTER INFO: slot counts by the state of their primary, and epochs.
struct ClusterStats {
  bool is_ok = false;  // a leader is known, and no slot lacks its primary or its majority
  uint32_t slots_assigned = 0;
  uint32_t slots_ok = 0;
  uint32_t slots_suspect = 0;  // Redis: pfail
  uint32_t slots_down = 0;     // Redis: fail
  size_t known_nodes = 0;
  size_t nodes_with_slots = 0;
  Epoch current_epoch{0};  // the highest epoch of any partition
  Epoch own_epoch{0};
};

[[nodiscard]] ClusterStats cluster_stats(const ClusterView& view);

[[nodiscard]] std::string cluster_info_text(const ClusterStats& stats,
                                            const member::BusStats& channel);

// Caches the topology replies, which many clients request at once when a node fails. A reply is
// rebuilt when the map version, a member's state or a link has changed.
class ClusterReplies {
 public:
  enum class Kind : uint8_t { nodes, slots, slots_of_primaries, shards };

  // Writes the reply from the cache, rebuilding it first if it is stale.
  void write(Kind kind, const ClusterView& view, resp::ReplyWriter& reply);

  // Returns how many times a reply had to be built because it was not cached.
  [[nodiscard]] uint64_t made() const { return made_; }

 private:
  static constexpr size_t kKinds = 4;

  // The inputs of a reply. `self` is one of them because it changes when this node is admitted.
  struct Key {
    LogIndex version{0};
    NodeNumber self{0};
    NodeNumber master{0};
    std::string host;  // the first member's host; for a lone member it depends on the client
    std::vector<member::MemberStatus> shown;

    bool operator==(const Key&) const = default;
  };

  struct Kept {
    Key key;
    std::string bytes;  // the encoded reply; empty until it is first built
  };

  // Indexed by kind, protocol version, and the client's port: plain or TLS, usual or slots.
  std::array<std::array<std::array<Kept, 4>, 2>, kKinds> kept_;
  uint64_t made_ = 0;
};

}  // namespace quoris::server

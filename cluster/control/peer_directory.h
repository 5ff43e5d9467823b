// PeerDirectory: who each peer is, where to reach it and which protocol version it speaks. Sends
// messages by node number, and tells the bus whom to connect to.
//
// Besides the members in the map it knows:
//  - Members that are in this node's log but not known to be committed. A restarted node connects
//    to them and trusts them, or it could never hear of a leader that they have elected.
//  - Unlisted peers: nodes of this cluster whose number is not in the local map. The number is
//    their own claim, but they have proved that they know the secret.
//  - Members that report another address than the map has.
#pragma once

#include <map>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "cluster/bus/channel.h"
#include "cluster/control/bootstrap/vacant_seeds.h"
#include "cluster/control/context.h"
#include "cluster/control/health/health_messages.h"
#include "cluster/control/messages.h"
#include "cluster/raft/types.h"

namespace quoris::control {

// True for hosts that only this machine can reach: "127.0.0.1", "::1", "localhost".
[[nodiscard]] bool is_loopback(std::string_view host);

// The host in "host:port" or "[host]:port", as connections show it.
[[nodiscard]] std::string host_of(const std::string& address);

class PeerDirectory {
 public:
  PeerDirectory(const Context& context, bus::Links& links)
      : context_(context), map_(context.map), links_(links), channel_(links) {}

  // Sends to a member or an unlisted peer. A message that cannot be sent is lost: all protocols
  // retry.
  template <class Message>
  void send(NodeNumber to, const Message& message) {
    if constexpr (std::is_constructible_v<RelayedMessage, Message>) {
      if (context_.health.of(to).relays_control() &&
          !QUORIS_PLANTED("health: the map is not relayed")) {
        return send_relayed(to, message);
      }
    }
    if (links_.find(to)) {
      static_cast<void>(channel_.send(to, message));
    } else if (const std::optional<bus::PeerId> unlisted = find_unlisted(to)) {
      static_cast<void>(channel_.send(*unlisted, message));
    }
  }

  // Gives the bus this node's handshake data, and the members and seeds to connect to.
  void update_bus();

  // --- uncommitted members --------------------------------------------------------------------
  // Computes the map that would result if all of the stored log were committed.
  void look_ahead(const raft::StoredState& stored);
  // Called before `entry` is applied. If its term is later than that of the stored log, the rest of
  // that log was overwritten, and the look-ahead is dropped.
  void on_commit(const raft::LogEntry& entry);

  // The newer of the map and the look-ahead. It says whom to connect to and whom to trust.
  [[nodiscard]] const topology::ClusterMap& known_map() const {
    return ahead_.version > map_.version ? ahead_ : map_;
  }

  // True once, if known_map() has become the map itself since the map had version `before`.
  [[nodiscard]] bool take_end_of_ahead(LogIndex before);

  // --- identities -----------------------------------------------------------------------------
  // Null if the peer is not a known member.
  [[nodiscard]] const topology::Member* member_of(bus::PeerId peer) const;
  // A member's number, or the one that an unlisted peer claims; kNoNode if it claims none.
  [[nodiscard]] NodeNumber number_of(const bus::Sender& from) const;
  // Records the number that a peer outside the map claims now.
  void note_unlisted(bus::PeerId peer);
  void forget_unlisted(bus::PeerId peer);
  [[nodiscard]] std::optional<bus::PeerId> find_unlisted(NodeNumber number) const;

  // --- protocol versions, as of each member's last handshake ----------------------------------
  void note_version(NodeNumber member, uint16_t protocol) { versions_[member] = protocol; }

  [[nodiscard]] bool has_met(NodeNumber member) const { return versions_.contains(member); }

  [[nodiscard]] bool speaks(NodeNumber member, uint16_t protocol) const;
  // Whether any member speaks an older version, even one that is down.
  [[nodiscard]] bool has_seen_member_before(uint16_t protocol) const;

  // --- addresses ------------------------------------------------------------------------------
  // A member that restarts at another address cannot tell the leader until some node connects to it
  // there. `reached` is the remote host of its connection, used if the member reports no host.
  void note_address(const topology::Member& member, const bus::NodeFacts& facts,
                    const std::string& reached);

  // True once after note_address() or on_refused() has changed the addresses to call.
  [[nodiscard]] bool take_moved() { return std::exchange(has_moved_, false); }

  [[nodiscard]] bool knows_moved() const { return !moved_.empty(); }

  [[nodiscard]] HostPort address_of(const topology::Member& member);

  // A restarted member connects to the seeds in its flags too, because all other members may have
  // moved at once.
  void call_seeds(const std::vector<HostPort>& seeds);
  // Called when a leader is known. Forgets the seeds unless this node is the only member, and
  // returns true if it forgot any.
  [[nodiscard]] bool stop_calling_seeds();

  void watch_seeds(const std::vector<HostPort>& seeds) { vacant_seeds_.configure(seeds); }

  void on_refused(const bus::RefusalReport& report) {
    if (vacant_seeds_.on_refused(known_map(), report)) has_moved_ = true;
  }

  // This node was started with seeds, although it is the only member of its own cluster.
  [[nodiscard]] bool is_alone_with_seeds() const { return is_alone_with_seeds_; }

 private:
  void drop_removed_guests();

  void send_relayed(NodeNumber to, const RelayedMessage& message);

  const Context& context_;
  const topology::ClusterMap& map_;
  bus::Links& links_;
  bus::Channel<ControlMessages> channel_;
  topology::ClusterMap ahead_;
  Term ahead_term_{0};          // of the last entry in `ahead_`
  bool is_ahead_lost_ = false;  // dropped since the last take_end_of_ahead()
  std::map<NodeNumber, bus::PeerId> unlisted_;
  std::map<NodeNumber, uint16_t> versions_;
  std::map<NodeNumber, HostPort> moved_;
  bool has_moved_ = false;
  std::vector<HostPort> seeds_;
  VacantSeeds vacant_seeds_;
  bool is_alone_with_seeds_ = false;
};

}  // namespace quoris::control

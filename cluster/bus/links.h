// Links: the bus as the modules see it that speak over it: who the peers are, what is sent to them.
//
// The owner of the bus alone turns it, takes it down and accepts connections (bus.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/byte_chain.h"
#include "base/transport.h"
#include "cluster/bus/connection.h"

namespace quoris::bus {

// A node of the map that is to be reached. Of an address that changed the new one is called.
struct Member {
  NodeNumber number{0};
  std::string identity;
  HostPort address;

  bool operator==(const Member&) const = default;
};

struct Sender {
  PeerId peer{0};
  NodeNumber number{0};  // 0: a guest
  LinkKind link = LinkKind::control;
  PeerVersion version = PeerVersion::same;
  uint16_t speaks = 0;  // the newest protocol version that both know
};

// One direction of one link.
struct LinkStatus {
  PeerId peer{0};
  NodeNumber number{0};
  std::string identity;
  std::string name;
  LinkKind link = LinkKind::control;
  bool began_here = false;
  Connection::State state = Connection::State::ended;
  std::string address;
  uint64_t open_for_us = 0;
  size_t queued_bytes = 0;
  size_t queued_messages = 0;
  std::optional<uint64_t> round_trip_us;
  std::optional<int64_t> clock_offset_us;
};

class Links {
 public:
  virtual ~Links() = default;

  // What this node says of itself on links that begin from now on.
  virtual void set_local(LocalNode local) = 0;
  [[nodiscard]] virtual const LocalNode& local() const = 0;

  // All members there are; this node among them is passed over. The links of nodes that are no
  // longer members are closed. Numbers and identities are unique.
  virtual void set_members(const std::vector<Member>& members) = 0;
  // Replaces the seeds. A seed is called until it is connected, and again.
  virtual void set_seeds(const std::vector<HostPort>& seeds) = 0;
  // Replaces the addresses that are called again and again, only to refuse whoever answers.
  virtual void set_vacant_seeds(const std::vector<HostPort>& seeds) = 0;
  // Closes the links of a guest.
  virtual void drop(PeerId peer) = 0;

  // `frame`: one encoded message; taken if the answer is `sent`. It leaves with flush().
  [[nodiscard]] virtual SendResult send(NodeNumber to, LinkKind link, ByteChain& frame) = 0;
  [[nodiscard]] virtual SendResult send(PeerId to, LinkKind link, ByteChain& frame) = 0;
  // Writes once to each link that has something to send. REQUIRES: not within a call of the
  // BusOwner.
  virtual void flush() = 0;

  // True between on_link_up() and on_link_down().
  [[nodiscard]] virtual bool is_up(NodeNumber peer, LinkKind link) const = 0;

  // Bytes that wait for the link's socket; 0 if the link is not up.
  [[nodiscard]] virtual size_t queued_bytes(NodeNumber peer, LinkKind link) const = 0;

  [[nodiscard]] virtual std::optional<PeerId> find(NodeNumber number) const = 0;
  // The member's number; 0: the peer is a guest, or unknown.
  [[nodiscard]] virtual NodeNumber number_of(PeerId peer) const = 0;
  // What the peer said of itself when it last connected; null: it is unknown.
  [[nodiscard]] virtual const NodeFacts* facts(PeerId peer) const = 0;

  // Sorted by peer and kind; links that began here come first.
  [[nodiscard]] virtual std::vector<LinkStatus> links() const = 0;
};

}  // namespace quoris::bus

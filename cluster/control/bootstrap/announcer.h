// Announcer: brings the map up to date after restarts. Proposes this node's new boot number,
// addresses, ports, host and declaration, and the addresses of members that it has found elsewhere.
// Also saves a new cluster secret once a member has accepted it.
#pragma once

#include "cluster/control/peer_directory.h"
#include "cluster/control/proposal_result.h"
#include "cluster/topology/host_identity.h"
#include "cluster/topology/slots_ports.h"

namespace quoris::control {

class Announcer {
 public:
  Announcer(const Context& context, Self& self, const bus::Links& links, PeerDirectory& peers,
            ProposeChange propose)
      : context_(context),
        self_(self),
        links_(links),
        peers_(peers),
        propose_(std::move(propose)) {}

  void set_tls_port(uint16_t port) { tls_port_ = port; }

  void set_slots_ports(const topology::SlotsPorts& ports) { slots_ports_ = ports; }

  void set_sentinel_port(uint16_t port) { sentinel_port_ = port; }

  void set_slots_mode(bool has_mode) { has_slots_mode_ = has_mode; }

  void set_host_identity(const std::optional<topology::HostIdentity>& host) { host_ = host; }

  void set_declaration(const std::optional<std::vector<topology::Setting>>& declaration) {
    declaration_ = declaration;
  }

  // Called periodically on a member.
  void run(bool has_leader);

  // Returns true until the map has this start's token, or has refused it for lack of room.
  [[nodiscard]] bool awaits_token() const;

 private:
  void save_secret();
  void declare();
  void announce_self();
  [[nodiscard]] std::optional<topology::MapChange> missing_token() const;
  void announce_token();
  void correct_addresses();

  const Context& context_;
  Self& self_;
  const bus::Links& links_;
  PeerDirectory& peers_;
  ProposeChange propose_;
  uint16_t tls_port_ = 0;
  topology::SlotsPorts slots_ports_;
  uint16_t sentinel_port_ = 0;
  bool has_slots_mode_ = false;
  std::optional<topology::HostIdentity> host_;
  std::optional<std::vector<topology::Setting>> declaration_;
  uint64_t declare_due_us_ = 0;  // never while a proposal of declare() is pending
  uint64_t token_due_us_ = 0;    // the same for announce_token()
  uint64_t retry_due_us_ = 0;    // after a refused announcement
  bool is_announcing_ = false;   // a proposal of announce_self() is pending
  bool is_correcting_ = false;   // a proposal of correct_addresses() is pending
  bool is_token_refused_ = false;
};

}  // namespace quoris::control

// The client ports that only a cluster node has: the slots ports and `sentinel-port`.
//
// Connections to a slots port are ordinary sessions, which only remember their port.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/result.h"
#include "cluster/topology/slots_ports.h"
#include "program/encryption.h"
#include "program/tcp_port.h"
#include "server/connection/clients.h"
#include "server/settings/settings.h"

namespace quoris::program {

// Fails if the node has a replica port without the matching slots port.
[[nodiscard]] Status check_slots_ports(const server::SettingValues& values);

// Returns the ports that clients are told.
[[nodiscard]] topology::SlotsPorts announced_slots_ports(const server::SettingValues& values);
[[nodiscard]] uint16_t announced_sentinel_port(const server::SettingValues& values);

// One configured port. It passes connections on, after the TLS handshake if any.
class ClusterListener final : private StreamAcceptor {
 public:
  // All of these outlive the listener.
  struct Context {
    net::EventLoop& loop;
    Timers& timers;
    Encryption& encryption;
    server::Clients& clients;
    StreamAcceptor& sentinel;
    Log& log;
  };

  struct Kind {
    std::optional<server::ClientPort> role{};  // unset for `sentinel-port`
    bool is_tls = false;
    int64_t number = 0;
  };

  // Returns the ports that the settings ask for.
  [[nodiscard]] static std::vector<Kind> configured(const server::SettingValues& values);

  ClusterListener(const Context& context, const Kind& kind, const tls::ServerTerms& terms);

  [[nodiscard]] const Kind& kind() const { return kind_; }

  [[nodiscard]] TcpPort& port() { return port_; }

  [[nodiscard]] const TcpPort& port() const { return port_; }

  [[nodiscard]] tls::TlsAcceptor& tls_acceptor() { return tls_acceptor_; }

 private:
  StreamHandler* accept(std::unique_ptr<Stream> stream) override;
  void on_unserved() override;

  server::Clients& clients_;
  StreamAcceptor& sentinel_;
  Kind kind_;
  tls::TlsAcceptor tls_acceptor_;  // idle on a plain port
  TcpPort port_;
};

}  // namespace quoris::program

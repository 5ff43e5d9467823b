// Ports: the listeners: `port`, `tls-port`, a cluster's ports, `unixsocket` and `http-port`.
//
// CONFIG SET moves them all or none. What can't be had is an error in Redis's words, and the reason
// stands in the log; all listens as before then, as far as the system allows.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "net/event_loop.h"
#include "net/listener.h"
#include "node/node.h"
#include "program/cluster_listener.h"
#include "program/encryption.h"
#include "program/http_edge.h"
#include "program/tcp_port.h"

namespace quoris::program {

class Ports {
 public:
  // All of it outlives this.
  struct Context {
    net::EventLoop& loop;
    Clock& clock;
    Timers& timers;
    Encryption& encryption;
    server::Node& node;
  };

  explicit Ports(const Context& context);
  Ports(const Ports&) = delete;
  Ports& operator=(const Ports&) = delete;

  // REQUIRES: called once.
  [[nodiscard]] Status open(const server::SettingValues& values);

  [[nodiscard]] Status move(const server::SettingValues& wished);

  // Nobody new is let in.
  void close();

  // Takes the connections that wait, those of HTTP left out.
  void accept_ready();

  [[nodiscard]] Status set_keepalive(int64_t keepalive_s);

  // For connections that begin from now on.
  void encryption_changed();

  // Clients of Redis can come in.
  [[nodiscard]] bool is_open() const;

  // The port that others know this node by, as it is open.
  [[nodiscard]] int64_t client_port() const;

  // As logs show them, those of HTTP left out.
  [[nodiscard]] std::string addresses() const;

  // Descriptors beside those of clients.
  [[nodiscard]] static uint64_t descriptors(const server::SettingValues& values,
                                            size_t handshakes_max);

 private:
  [[nodiscard]] Status open_cluster_listeners(const server::SettingValues& values);
  void make_http();
  void tell_http() const;

  Context context_;
  TcpPort plain_;
  tls::TlsAcceptor tls_acceptor_;
  TcpPort tls_;
  std::list<ClusterListener> cluster_listeners_;
  std::unique_ptr<net::Listener> unix_;
  std::unique_ptr<HttpEdge> http_;  // null: `http-port` was never set
};

}  // namespace quoris::program

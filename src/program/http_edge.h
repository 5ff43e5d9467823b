// HttpEdge: the port that speaks HTTP, between the loop and the node.
//
// It exists from the first time on that `http-port` is set, and from then on takes the loop's turns
// for the node. Callers who speak TLS are taken wherever there are certificates, others while
// `tls-http` is off.
#pragma once

#include <cstdint>

#include "base/env.h"
#include "http/port.h"
#include "net/event_loop.h"
#include "node/node.h"
#include "program/encryption.h"
#include "program/tcp_port.h"

namespace quoris::program {

class HttpEdge final {
 public:
  // All of it outlives this.
  HttpEdge(net::EventLoop& loop, Clock& clock, Timers& timers, Encryption& encryption,
           server::Node& node);

  [[nodiscard]] TcpPort& port() { return tcp_; }

  // Accepts connections and answers requests while a script holds the event loop.
  void serve_while_busy();

  // For connections that begin from now on.
  void encryption_changed() { tls_.set_terms(encryption_.http_terms()); }

 private:
  [[nodiscard]] static http::Port::Facts facts_of(server::Node& node);

  Encryption& encryption_;
  http::Port http_;
  tls::TlsAcceptor tls_;
  TcpPort tcp_;
};

}  // namespace quoris::program

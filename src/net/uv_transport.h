// UvTransport: connections to other nodes over libuv (base/transport.h).
//
// A name is looked up by the Resolver, a numeric address is used at once. The addresses are tried
// one after the other, each for connect_ms; the first that answers is taken, and the connection is
// a UvStream from then on. As in Listener, libuv only watches the socket: it is ours to open.
//
// Sockets have TCP_NODELAY, and TCP_USER_TIMEOUT: what the peer's system does not acknowledge for
// that long breaks the connection, so that a peer behind a dead network does not hold memory until
// TCP gives up by itself (some 15 minutes).
//
// Invariants: neither on_connected() nor on_failed() is called from within connect(); a look-up
// that outlives its stream is ignored.
// Errors: on_failed() with the last address's error, or the look-up's; not_found for a name that
// has no address.
#pragma once

#include <memory>

#include "base/transport.h"
#include "net/event_loop.h"
#include "net/resolver.h"

namespace quoris::net {

struct ConnectOptions {
  uint64_t connect_ms = kConnectMs;  // per address
  // As the bus's silence on its slowest links: it finds out earlier itself where it can.
  unsigned user_timeout_ms = 10'000;
  // A server that refuses a request in mid-transfer sends its reason and resets the connection.
  // Without this, a write that meets the reset first discards that reply.
  bool reads_after_write_error = false;
};

class UvTransport final : public Transport {
 public:
  // REQUIRES: `loop` outlives this and its streams.
  explicit UvTransport(EventLoop& loop, const ConnectOptions& options = {})
      : loop_(loop),
        options_(options),
        resolver_(std::make_shared<Resolver>(loop, ResolverOptions{})) {}

  [[nodiscard]] std::unique_ptr<Stream> connect(const HostPort& to,
                                                ConnectHandler& handler) override;

 private:
  EventLoop& loop_;
  ConnectOptions options_;
  std::shared_ptr<Resolver> resolver_;  // shared with the streams, which may outlive this
};

}  // namespace quoris::net

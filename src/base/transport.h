// Transport: connections that the core itself begins, to other nodes.
//
// Implemented by src/net over libuv and by the simulator's network. Incoming connections come by
// StreamAcceptor (base/stream.h), as those of clients do; both kinds are Streams, bytes in order or
// a closed connection, nothing in between. All on the reactor thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/host_port.h"
#include "base/result.h"
#include "base/stream.h"

namespace quoris {

// So long an address is tried. A SYN that was lost is repeated after 1 s: less than that gives it
// no chance. The next comes after 3 s: more keeps a caller waiting when the network is back.
inline constexpr uint64_t kConnectMs = 1500;

// Begins connections. on_connected() or on_failed() follows connect() once, never inside it;
// what StreamHandler promises begins with on_connected().
class ConnectHandler : public StreamHandler {
 public:
  virtual void on_connected() = 0;

  // The stream is to be destroyed (it may be, within).
  virtual void on_failed(const Error& error) = 0;
};

class Transport {
 public:
  virtual ~Transport() = default;

  // Looks the name up and connects; tries the addresses of a name in turn. Destroying the stream
  // ends the attempt. Bytes written before on_connected() wait for it.
  [[nodiscard]] virtual std::unique_ptr<Stream> connect(const HostPort& to,
                                                        ConnectHandler& handler) = 0;

  // As connect(), for another address of the server `name`. With TLS, the server's certificate must
  // then be valid for that name.
  [[nodiscard]] virtual std::unique_ptr<Stream> connect_as(const HostPort& to,
                                                           const std::string& /*name*/,
                                                           ConnectHandler& handler) {
    return connect(to, handler);
  }
};

}  // namespace quoris

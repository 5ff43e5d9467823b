// The local health probe: the socket on which a node answers it, and `quoris probe`, which asks.
//
// A container's health check knows neither the node's flags nor its passwords and certificates. So
// each node has an abstract Unix socket, named after its PID namespace and PID, which the probe
// finds in /proc/net/unix. The socket tells only what /health/ready tells without a login.
// It takes datagrams, so an answer needs no file descriptor and keeps no state.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "net/event_loop.h"
#include "net/file_descriptor.h"
#include "net/uv_handle.h"

namespace quoris::program {

class ProbeSocket {
 public:
  // Returns why the node is not ready, or an empty string.
  using WhyNotReady = std::function<std::string()>;

  [[nodiscard]] static Result<std::unique_ptr<ProbeSocket>> open(net::EventLoop& loop,
                                                                 WhyNotReady why_not_ready);

  // Answers the probes that wait. The loop calls it, and so does work that holds the loop.
  void answer_waiting();

 private:
  explicit ProbeSocket(WhyNotReady why_not_ready) : why_not_ready_(std::move(why_not_ready)) {}

  WhyNotReady why_not_ready_;
  net::FileDescriptor socket_;
  net::UvPtr<uv_poll_t> poll_;  // closed before the socket
};

// Runs `quoris probe`, and returns its exit status.
[[nodiscard]] int run_probe(std::span<const std::string> arguments);

}  // namespace quoris::program

// ClientEdge: the network and the clock for the subcommands that connect to a server (src/tools).
#pragma once

#include <optional>
#include <string_view>

#include "base/log.h"
#include "base/result.h"
#include "net/event_loop.h"
#include "net/uv_clock.h"
#include "net/uv_timers.h"
#include "net/uv_transport.h"
#include "tls/context.h"
#include "tls/tls_transport.h"
#include "tools/common/arguments.h"

namespace quoris::program {

// The log of a subcommand.
class StderrSink final : public LogSink {
 public:
  void write(LogLevel level, std::string_view line) override;
};

class ClientEdge {
 public:
  // REQUIRES: `loop` outlives this.
  explicit ClientEdge(net::EventLoop& loop)
      : loop_(loop), timers_(loop), transport_(loop, {.reads_after_write_error = true}) {}

  ClientEdge(const ClientEdge&) = delete;
  ClientEdge& operator=(const ClientEdge&) = delete;

  // Loads the certificates that the flags name. Without TLS, such flags are an error.
  [[nodiscard]] Status prepare(const tools::Arguments& arguments, bool uses_tls);

  [[nodiscard]] tools::Client::Edge edge(const tools::Endpoint& server);

 private:
  net::EventLoop& loop_;
  net::UvClock clock_;
  net::UvTimers timers_;
  net::UvTransport transport_;
  StderrSink complaints_;  // tells why a server hangs up after the handshake
  Log log_{complaints_};
  tls::Reports reports_{log_, clock_};
  tls::TlsContext context_;
  std::optional<tls::TlsTransport> encrypted_;
};

}  // namespace quoris::program

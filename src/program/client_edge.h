// ClientEdge: what the programs that are clients of a server (`quoris restore`, `import`, `export`)
// need of the world; and their flags of TLS, named as those of redis-cli.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "net/event_loop.h"
#include "net/uv_clock.h"
#include "net/uv_timers.h"
#include "net/uv_transport.h"
#include "tls/context.h"
#include "tls/tls_transport.h"
#include "tools/common/client.h"

namespace quoris::program {

struct TlsFlags {
  bool is_on = false;
  tls::TlsOptions options;
  std::vector<std::string> rest;  // words that are no flags of TLS, in their order
};

[[nodiscard]] Result<TlsFlags> take_tls_flags(std::span<const std::string> words);

// For the end of a help text that lists flags.
inline constexpr std::string_view kTlsFlagsHelp =
    "\n  --tls             connects over TLS\n"
    "  --cacert FILE     trusted CA certificates; by default the system's\n"
    "  --cacertdir DIR   a directory of trusted CA certificates\n"
    "  --cert FILE       the client certificate, with --key FILE\n"
    "  --sni NAME        the name to send and to verify; by default the server's host\n"
    "  --no-verify-name  accepts a certificate of a trusted CA for any name\n"
    "  --insecure        skips certificate verification\n";

// The log of a subcommand.
class StderrSink final : public LogSink {
 public:
  void write(LogLevel level, std::string_view line) override;
};

class ClientEdge {
 public:
  // REQUIRES: `loop` outlives this.
  explicit ClientEdge(net::EventLoop& loop) : loop_(loop), timers_(loop), transport_(loop) {}

  ClientEdge(const ClientEdge&) = delete;
  ClientEdge& operator=(const ClientEdge&) = delete;

  // Connections that begin from now on are as the flags say. Errors: of the files that they name.
  [[nodiscard]] Status use(const TlsFlags& flags);

  [[nodiscard]] tools::Client::Edge edge();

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

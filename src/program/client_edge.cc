#include "program/client_edge.h"

#include <fmt/format.h>

#include <cstdio>

namespace quoris::program {

Status ClientEdge::prepare(const tools::Arguments& arguments, bool uses_tls) {
  for (const char* flag :
       {"cacert", "cacertdir", "cert", "key", "sni", "no-verify-name", "insecure"}) {
    if (!uses_tls && arguments.has(flag))
      return arguments.error(fmt::format("--{} needs --tls", flag));
  }
  if (!uses_tls) return ok();
  tls::TlsOptions options;
  options.trusts_system = true;
  options.trusts_everybody = arguments.has("insecure");
  options.verifies_name = !options.trusts_everybody && !arguments.has("no-verify-name");
  options.ca_cert_file = arguments.last("cacert");
  options.ca_cert_dir = arguments.last("cacertdir");
  options.server_name = arguments.last("sni");
  options.client.cert_file = arguments.last("cert");
  options.client.key_file = arguments.last("key");
  if (Status loaded = context_.load(options); !loaded) return loaded;
  encrypted_.emplace(tls::Surroundings{.timers = timers_, .reports = reports_}, context_,
                     transport_);
  return ok();
}

tools::Client::Edge ClientEdge::edge(const tools::Endpoint& server) {
  Transport& plain = transport_;
  return {.transport = server.uses_tls && encrypted_ ? *encrypted_ : plain,
          .timers = timers_,
          .clock = clock_,
          .sleep = [this] { loop_.run(); },
          .wake = [this] { loop_.stop(); },
          .take_refusal =
              [this] {
                const std::string why = reports_.take_refusal();
                if (why.empty()) return std::string();
                return fmt::format(
                    "the server refuses the TLS handshake ({}); give a client certificate "
                    "that it trusts with --cert and --key",
                    why);
              }};
}

void StderrSink::write(LogLevel /*level*/, std::string_view line) {
  fmt::print(stderr, "quoris: {}\n", line);
}

}  // namespace quoris::program

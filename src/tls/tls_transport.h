// TlsTransport: connections that speak TLS, over another transport's.
//
// A server's certificate has to be of a known authority. Its name is checked only by
// connect_as() or with TlsOptions::verifies_name: nodes know each other by addresses, which change,
// and rely on the cluster secret.
// A rejected server certificate is reported as Errc::corrupt, so that callers need not retry.
// Errors: on_failed() with the reason, the greeting's included. In TLS 1.3 a server looks at the
// client's certificate after the greeting: that it refuses it comes as on_closed(), and stands in
// the log.
#pragma once

#include <memory>

#include "base/transport.h"
#include "tls/tls_stream.h"

namespace quoris::tls {

class TlsTransport final : public Transport {
 public:
  // REQUIRES: all of it outlives this and its streams.
  TlsTransport(const Surroundings& around, const TlsContext& context, Transport& inner)
      : around_(around), context_(context), inner_(inner) {}

  // REQUIRES: the context can connect.
  [[nodiscard]] std::unique_ptr<Stream> connect(const HostPort& to,
                                                ConnectHandler& handler) override;
  [[nodiscard]] std::unique_ptr<Stream> connect_as(const HostPort& to, const std::string& name,
                                                   ConnectHandler& handler) override;

 private:
  Surroundings around_;
  const TlsContext& context_;
  Transport& inner_;
};

}  // namespace quoris::tls

#include "tls/tls_transport.h"

namespace quoris::tls {

std::unique_ptr<Stream> TlsTransport::connect(const HostPort& to, ConnectHandler& handler) {
  return connect_as(to, {}, handler);
}

std::unique_ptr<Stream> TlsTransport::connect_as(const HostPort& to, const std::string& name,
                                                 ConnectHandler& handler) {
  auto stream = std::make_unique<TlsStream>(around_, context_,
                                            [&handler](TlsStream& greeted, const Status& status) {
                                              if (!status) return handler.on_failed(status.error());
                                              greeted.attach(handler);
                                              handler.on_connected();
                                            });
  stream->connect(inner_, to, name);
  return stream;
}

}  // namespace quoris::tls

// TlsAcceptor: puts TLS before another acceptor, which gets each connection once its greeting is
// through. So nobody else sees callers that say nothing, show no good certificate or speak no TLS.
//
// Limits: `handshakes_max` at a time; above it the oldest has to go, which is the one that has been
// silent for longest. kGreetingUs for each.
#pragma once

#include <cstddef>
#include <list>
#include <memory>

#include "base/stream.h"
#include "tls/tls_stream.h"

namespace quoris::tls {

class TlsAcceptor final : public StreamAcceptor {
 public:
  // REQUIRES: all of it outlives this, and `context` can serve when somebody calls; unless callers
  // without TLS are taken, who then get past this untouched.
  TlsAcceptor(const Surroundings& around, const TlsContext& context, const ServerTerms& terms,
              StreamAcceptor& next)
      : around_(around), context_(context), terms_(terms), next_(next) {}

  TlsAcceptor(const TlsAcceptor&) = delete;
  TlsAcceptor& operator=(const TlsAcceptor&) = delete;

  // For connections that begin from now on.
  void set_terms(const ServerTerms& terms) { terms_ = terms; }

  [[nodiscard]] size_t greetings() const { return greetings_.size(); }

  // Continues the handshakes while a script holds the event loop.
  void read_now();

  StreamHandler* accept(std::unique_ptr<Stream> stream) override;

  void on_unserved() override { next_.on_unserved(); }

 private:
  using Greetings = std::list<std::unique_ptr<TlsStream>>;

  void greeted(Greetings::iterator place, const Status& status);

  Surroundings around_;
  const TlsContext& context_;
  ServerTerms terms_;
  StreamAcceptor& next_;
  Greetings greetings_;  // oldest first
};

}  // namespace quoris::tls

#include "tls/tls_acceptor.h"

#include <string>
#include <utility>

#include "base/assert.h"

namespace quoris::tls {

StreamHandler* TlsAcceptor::accept(std::unique_ptr<Stream> stream) {
  QUORIS_ASSERT(stream != nullptr);
  if (terms_.takes_plain && !context_.can_serve()) return next_.accept(std::move(stream));
  if (greetings_.size() >= around_.handshakes_max) {
    around_.reports.note(greetings_.front()->peer_address(),
                         "too many pending handshakes, closing the oldest");
    greetings_.pop_front();
  }
  const auto place = greetings_.emplace(greetings_.end());
  *place = std::make_unique<TlsStream>(
      around_, context_, terms_, std::move(stream),
      [this, place](TlsStream&, const Status& status) { greeted(place, status); });
  return place->get();
}

void TlsAcceptor::read_now() {
  // A handshake that ends removes itself from the list.
  for (auto next = greetings_.begin(); next != greetings_.end();) (*next++)->read_now();
}

void TlsAcceptor::greeted(Greetings::iterator place, const Status& status) {
  std::unique_ptr<TlsStream> stream = std::move(*place);
  greetings_.erase(place);
  if (!status) {
    const std::string& why = status.error().message;
    if (!why.empty()) around_.reports.note(stream->peer_address(), why);
    return;
  }
  TlsStream& greeted = *stream;
  StreamHandler* const handler = next_.accept(std::move(stream));
  if (handler != nullptr) greeted.attach(*handler);
}

}  // namespace quoris::tls

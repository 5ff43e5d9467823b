#include "program/tcp_port.h"

#include <utility>

namespace quoris::program {

Result<TcpPort::Listeners> TcpPort::listen(const Place& place) {
  if (place.port == 0) return Listeners();
  return net::Listener::open_all(context_, place.addresses,
                                 {.address = {},
                                  .port = static_cast<uint16_t>(place.port),
                                  .backlog = static_cast<int>(place.backlog),
                                  .keepalive_s = static_cast<int>(place.keepalive_s)});
}

Status TcpPort::open(const Place& place) {
  Result<Listeners> listeners = listen(place);
  if (!listeners) return listeners.error();
  listeners_ = std::move(listeners).value();
  place_ = place;
  return ok();
}

// New listeners stand before the old ones go, if the ports differ; on the same port they would
// be in each other's way, so there the old ones go first and come back if the new ones fail.
Status TcpPort::move(const Place& wished) {
  if (wished.is_same_as(place_)) return ok();
  const bool same_port = wished.port == place_.port;
  if (same_port) listeners_.clear();
  Result<Listeners> listeners = listen(wished);
  if (listeners) {
    listeners_ = std::move(listeners).value();
    place_ = wished;
    return ok();
  }
  context_.log.write(LogLevel::warning,
                     "the new bind or port setting was not applied: {}; keeping the previous "
                     "address and port. Correct the cause and repeat CONFIG SET",
                     listeners.error().message);
  if (same_port) {
    Result<Listeners> before = listen(place_);
    if (before) {
      listeners_ = std::move(before).value();
    } else {
      context_.log.write(LogLevel::warning,
                         "cannot listen on the previous address again after a failed change of "
                         "bind or port: {}. New TCP clients can't connect until CONFIG SET bind or "
                         "port succeeds, or the server is restarted",
                         before.error().message);
    }
  }
  return Error{Errc::io, same_port ? "Failed to bind to specified addresses."
                                   : "Unable to listen on this port. Check server logs."};
}

void TcpPort::accept_ready() {
  for (const auto& listener : listeners_) listener->accept_ready();
}

Status TcpPort::set_keepalive(int64_t keepalive_s) {
  place_.keepalive_s = keepalive_s;
  for (const auto& listener : listeners_) {
    if (Status set = listener->set_keepalive(static_cast<int>(keepalive_s)); !set) return set;
  }
  return ok();
}

void TcpPort::add_addresses(std::vector<std::string>& to) const {
  for (const auto& listener : listeners_) to.push_back(listener->address());
}

}  // namespace quoris::program

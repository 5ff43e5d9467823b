#include "program/http_edge.h"

#include "monitoring/readiness.h"

namespace quoris::program {

HttpEdge::HttpEdge(net::EventLoop& loop, Clock& clock, Timers& timers, Encryption& encryption,
                   server::Node& node)
    : encryption_(encryption),
      http_({.clock = clock,
             .timers = timers,
             .clients = node.connections().clients(),
             .node = node,
             .facts = [&node] { return facts_of(node); },
             .is_password_prefix =
                 [&node](std::string_view text) {
                   const server::Rights& rights = node.exec().rights();
                   return !rights.needs_no_password() && rights.find(text) == nullptr;
                 },
             .probe_readiness =
                 [&node] {
                   node.runtime().drain().note_probe();
                   return server::why_not_ready(node.modules());
                 },
             .probe_stop = [&node] { return server::why_not_ok_to_stop(node.modules()); },
             .keeps_clients = [&node] { return server::keeps_its_clients(node.modules()); },
             .take_memory =
                 [&node](StreamHandler& handler, uint64_t body_bytes, uint64_t more_bytes) {
                   auto& session = static_cast<server::Session&>(handler);
                   session.http_body_bytes = body_bytes;
                   return more_bytes == 0 || node.connections().client_memory().take_or_refuse(
                                                 session, more_bytes, {});
                 }}),
      tls_(encryption.around(timers), encryption.context(), encryption.http_terms(), http_),
      tcp_({.loop = loop,
            .acceptor = tls_,
            .log = node.runtime().log(),
            .accepts_per_turn = kTlsAcceptsPerTurn}) {
  loop.set_turn_handler(http_);
}

void HttpEdge::serve_while_busy() {
  tcp_.accept_ready();
  tls_.read_now();
  http_.serve_while_busy();
}

http::Port::Facts HttpEdge::facts_of(server::Node& node) {
  return {.body_max = node.storage().data_settings().proto_max_bulk_len,
          .is_protected =
              node.runtime().values().protected_mode && node.exec().rights().needs_no_password()};
}

}  // namespace quoris::program

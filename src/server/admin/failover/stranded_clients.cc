#include "server/admin/failover/stranded_clients.h"

#include <utility>

#include "server/admin/modules.h"

namespace quoris::server {

void StrandedClients::release() {
  Clients& clients = node_.connections.clients();
  subscribers_.clear();
  for (Session* session : clients.all()) {
    if (session->is_follower || session->is_inner) continue;
    if (session->is_subscribed()) subscribers_.push_back(session->id());
    if (!session->is_blocked() || session->blocked().is_for_work) continue;
    session->blocked().is_last = true;
    clients.interrupt(*session, UnblockReason::demoted);
  }
  node_.connections.client_pause().retry_postponed();
}

void StrandedClients::release_at(const HostPort& redis) {
  kill_.emplace(node_.runtime, redis, false, PeerProbe::Words{"CLIENT", "KILL", "TYPE", "pubsub"});
}

void StrandedClients::tick() {
  for (const SessionId id : std::exchange(subscribers_, {})) {
    if (Session* const session = node_.connections.clients().find(id)) session->close_after_reply();
  }
  const std::optional<PeerState> state = kill_ ? kill_->state() : std::nullopt;
  if (!state) return;
  kill_.reset();
  if (state->reply.kind == resp::Value::Kind::integer) return;
  node_.runtime.log().write(
      LogLevel::warning,
      "the former source {} CLIENT KILL TYPE pubsub. Send it that command, because its subscribers "
      "get no more messages",
      state->contact == PeerState::Contact::answered ? "refused" : "did not answer");
}

}  // namespace quoris::server

#include "switchover/stranded_clients.h"

#include <utility>

#include "sentinel/master_handover.h"
#include "server/connection/dismissal.h"
#include "switchover/parts.h"

namespace quoris::server {

void StrandedClients::release() {
  Clients& clients = node_.connections.clients();
  subscribers_.clear();
  // Redis Sentinel also disconnects the clients of a master that it demotes.
  const bool has_sentinels =
      node_.runtime.values().sentinel_port != 0 && node_.shared_data != nullptr;
  if (has_sentinels) dismiss_master_clients(node_);
  for (Session* session : clients.all()) {
    if (session->is_follower || session->is_inner) continue;
    if (session->is_subscribed()) subscribers_.push_back(session->id());
    // The client can resend a write that the switchover has held, instead of getting -READONLY.
    if (session->is_dismissed && session->is_postponed()) clients.dismissal().begin_now(*session);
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
  Clients& clients = node_.connections.clients();
  for (const SessionId id : std::exchange(subscribers_, {})) {
    if (Session* const session = clients.find(id)) clients.dismiss(*session);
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

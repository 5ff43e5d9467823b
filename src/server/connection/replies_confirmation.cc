// Replies: the part that holds a sharded standby's replies until a round has confirmed them.
#include <memory>
#include <utility>

#include "server/connection/connections.h"
#include "server/connection/replies.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

void Replies::hold_for_round(Session& session, ByteChain&& bytes) {
  std::unique_ptr<UnconfirmedReplies>& held = session.output().unconfirmed;
  if (!held) {
    held = std::make_unique<UnconfirmedReplies>();
    unconfirmed_.push_back(session.id());
  }
  // Other output, such as a message, only keeps its place.
  const bool shows_data = session.output().shows_standby;
  held->add(std::move(bytes), shows_data ? next_round_ : 0, runtime_.env().clock.monotonic_ns());
  needs_round_ = needs_round_ || shows_data;
}

uint64_t Replies::begin_round() {
  needs_round_ = false;
  return next_round_++;
}

void Replies::confirm_round(uint64_t round) {
  for (const SessionId id : std::exchange(unconfirmed_, {})) {
    Session* const session = connections_.clients().find(id);
    if (session == nullptr || !session->output().unconfirmed) continue;
    std::unique_ptr<UnconfirmedReplies>& held = session->output().unconfirmed;
    ByteChain bytes = held->take(round);
    if (held->empty()) {
      held.reset();
      mark(*session);  // it may be waiting to close
    } else {
      unconfirmed_.push_back(id);
    }
    if (!bytes.empty() && !session->drops_output()) write(*session, std::move(bytes));
  }
}

// The held bytes may be any number of replies and messages, so one error ends the connection.
void Replies::fail_unconfirmed(uint64_t age_ns, std::string_view error) {
  const uint64_t now_ns = runtime_.env().clock.monotonic_ns();
  std::erase_if(unconfirmed_, [&](SessionId id) {
    Session* const session = connections_.clients().find(id);
    if (session == nullptr || !session->output().unconfirmed) return true;
    if (now_ns - session->output().unconfirmed->oldest_ns() < age_ns) return false;
    session->output().unconfirmed.reset();
    if (session->drops_output()) return true;
    ByteChain bytes;
    resp::ReplyWriter(bytes, session->protocol).error(error);
    runtime_.count_error(error.substr(0, error.find(' ')));
    write(*session, std::move(bytes));
    session->close_now();
    return true;
  });
}

}  // namespace quoris::server

#include "server/connection/client_pause.h"

#include <algorithm>

#include "command/spec.h"
#include "server/node/node.h"

namespace quoris::server {

void ClientPause::begin(Kind kind, int64_t until_ms) {
  kind_ = std::max(kind_, kind);
  until_ms_ = std::max(until_ms_, until_ms);
  Timers& timers = node_.env().timers;
  timers.cancel(timer_);
  const int64_t wait_ms = std::max<int64_t>(until_ms_ - node_.now_ms(), 0);
  timer_ = timers.schedule(static_cast<uint64_t>(wait_ms) * 1000, [this] {
    node_.refresh_time();
    end();
  });
}

void ClientPause::end() {
  node_.env().timers.cancel(timer_);
  kind_ = Kind::none;
  until_ms_ = 0;
  retry_postponed();
}

void ClientPause::retry_postponed() {
  std::vector<SessionId> postponed;
  postponed.swap(postponed_);
  for (const SessionId id : postponed) {
    Session* session = node_.clients().find(id);
    if (session == nullptr) continue;
    session->set_postponed(false);
    node_.clients().wake(*session);
  }
}

bool ClientPause::holds_back(uint32_t flags) const {
  if (!is_on()) return false;
  return kind_ == Kind::all || (flags & (command::write | command::may_replicate)) != 0;
}

void ClientPause::postpone(Session& session) {
  session.set_postponed(true);
  postponed_.push_back(session.id());
}

void ClientPause::forget(const Session& session) {
  if (session.is_postponed()) std::erase(postponed_, session.id());
}

}  // namespace quoris::server

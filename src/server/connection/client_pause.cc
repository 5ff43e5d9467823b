#include "server/connection/client_pause.h"

#include <algorithm>

#include "command/spec.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

void ClientPause::begin(Pause kind, int64_t until_ms) {
  runtime_.set_pause(std::max(runtime_.pause(), kind));
  until_ms_ = std::max(until_ms_, until_ms);
  Timers& timers = runtime_.env().timers;
  timers.cancel(timer_);
  const int64_t wait_ms = std::max<int64_t>(until_ms_ - runtime_.now_ms(), 0);
  timer_ = timers.schedule(static_cast<uint64_t>(wait_ms) * 1000, [this] {
    runtime_.refresh_time();
    end();
  });
}

void ClientPause::end() {
  runtime_.env().timers.cancel(timer_);
  runtime_.set_pause(Pause::none);
  until_ms_ = 0;
  retry_postponed();
}

void ClientPause::retry_postponed() {
  std::vector<SessionId> postponed;
  postponed.swap(postponed_);
  for (const SessionId id : postponed) {
    Session* session = connections_.clients().find(id);
    if (session == nullptr) continue;
    session->set_postponed(false);
    connections_.clients().wake(*session);
  }
}

bool ClientPause::holds_back(uint32_t flags) const {
  if (!runtime_.is_paused()) return false;
  return runtime_.pause() == Pause::all || (flags & (command::write | command::may_replicate)) != 0;
}

void ClientPause::postpone(Session& session) {
  session.set_postponed(true);
  postponed_.push_back(session.id());
}

void ClientPause::forget(const Session& session) {
  if (session.is_postponed()) std::erase(postponed_, session.id());
}

}  // namespace quoris::server

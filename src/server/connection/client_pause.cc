#include "server/connection/client_pause.h"

#include <algorithm>

#include "command/spec.h"
#include "server/connection/connections.h"
#include "server/connection/dismissal.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

constexpr uint32_t kWriteFlags = command::write | command::may_replicate;

}  // namespace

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
  const WriteGate& gate = runtime_.gate();
  return gate.holds(GateAction::client_command) ||
         (gate.holds(GateAction::client_write) && (flags & kWriteFlags) != 0);
}

void ClientPause::set_awaits_map(bool awaits_map) {
  if (runtime_.gate().has(GateReason::awaiting_map) == awaits_map) return;
  runtime_.gate().set(GateReason::awaiting_map, awaits_map);
  if (!awaits_map) retry_postponed();
}

void ClientPause::hold_new_clients() {
  if (!holds_after_) holds_after_ = connections_.clients().last_id();
}

void ClientPause::end_hold() {
  if (!holds_after_) return;
  for (const SessionId id : postponed_) {
    Session* const session = connections_.clients().find(id);
    if (id > *holds_after_ && session != nullptr && session->is_leaving()) {
      session->close_after_reply();
    }
  }
  holds_after_.reset();
  retry_postponed();
}

bool ClientPause::holds_back(const Session& session, const command::Command& command,
                             std::span<const std::string_view> arguments, uint32_t flags) const {
  if (session.is_follower && command.full_name == "replconf") return false;
  if (holds_back(flags)) return true;
  if (holds_after_ && session.id() > *holds_after_ && follows_master(session) &&
      is_application_command(command)) {
    return true;
  }
  const WriteGate& gate = runtime_.gate();
  if (gate.holds(GateAction::route) && depends_on_partitions(command, arguments)) return true;
  // CONSISTENCY and TRACE are held back as a whole, because the command inside them cannot wait.
  if (gate.holds(GateAction::use_data) &&
      (uses_data(*command.spec) || runs_at_level(command, arguments) ||
       command.has(command::traces))) {
    return true;
  }
  if (gate.holds(GateAction::client_read)) {
    return command.spec->handler != nullptr || (flags & command::readonly) != 0;
  }
  if (!gate.holds(GateAction::leased_write)) return false;
  if (!command.has(command::sets_levels)) {
    return (flags & kWriteFlags) != 0 && session.consistency.write != Level::any;
  }
  // For CONSISTENCY, its level and the command inside it decide.
  if (!runs_at_level(command, arguments) || parse_level(arguments[1]) == Level::any) return false;
  const command::Command* const inner = runtime_.commands().find(arguments[2]);
  return inner != nullptr && (inner->flags & kWriteFlags) != 0;
}

void ClientPause::postpone(Session& session) {
  session.set_postponed(true);
  postponed_.push_back(session.id());
}

void ClientPause::forget(const Session& session) {
  if (session.is_postponed()) std::erase(postponed_, session.id());
}

}  // namespace quoris::server

// ClientPause: CLIENT PAUSE, which holds back all commands of clients, or only those that write.
//
// A session whose command is held back executes nothing until the pause ends. Commands that the
// write gate holds for another reason wait here too, as do a standalone node's writes for its disk.
// Source: redis.io, "CLIENT PAUSE"; redis-server 7.0.15.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

class Connections;
class Session;

class ClientPause {
 public:
  ClientPause(Runtime& runtime, Connections& connections)
      : runtime_(runtime), connections_(connections) {}

  // Begins a pause. As in Redis, a second one may lengthen and widen the first, never shorten or
  // narrow it.
  void begin(Pause kind, int64_t until_ms);
  void end();

  // True if commands with these flags have to wait.
  [[nodiscard]] bool holds_back(uint32_t flags) const;

  // Holds back writes, except at ANY, while this node may have missed a pause of its cluster.
  void set_awaits_map(bool awaits_map);

  // Holds back the applications' commands of all later connections, until end_hold(). A client that
  // hangs up meanwhile will resend its commands elsewhere, so they never run.
  void hold_new_clients();
  void end_hold();

  // False if no command has to wait.
  [[nodiscard]] bool is_active() const {
    using enum GateAction;
    constexpr GateActions kOfCommands{client_command, client_read, client_write,
                                      leased_write,   use_data,    route};
    return runtime_.gate().holds_any(kOfCommands) || holds_after_.has_value();
  }

  // True if the session's command has to wait. `flags` include those of a script or transaction.
  [[nodiscard]] bool holds_back(const Session& session, const command::Command& command,
                                std::span<const std::string_view> arguments, uint32_t flags) const;

  // Notes that the session's next command was held back: it comes again when the pause ends.
  void postpone(Session& session);

  // Lets the postponed commands try again. Those that are still held back are postponed anew.
  void retry_postponed();

  // Drops a session that is about to be destroyed.
  void forget(const Session& session);

  // True if nothing but a slow disk (storage/pacing.h) can have postponed a command.
  [[nodiscard]] bool holds_only_for_disk() const {
    return runtime_.cluster() == nullptr && !is_active();
  }

  // True if commands are postponed only for the split or the disk, which take a bounded time.
  [[nodiscard]] bool is_brief() const {
    return (runtime_.split_gate() == SplitGate::holding && !runtime_.is_paused()) ||
           holds_only_for_disk();
  }

  // Number of sessions whose commands are held back.
  [[nodiscard]] size_t postponed_count() const { return postponed_.size(); }

 private:
  Runtime& runtime_;
  Connections& connections_;

  int64_t until_ms_ = 0;
  TimerId timer_{0};
  std::optional<SessionId> holds_after_;  // set by hold_new_clients()
  std::vector<SessionId> postponed_;
};

}  // namespace quoris::server

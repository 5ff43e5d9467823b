// Dismissal: closes connections so that a client may resend whatever was unanswered.
//
// A dismissed session passes three stages:
// 1. finishing: a pipeline or transaction that is arriving may still run. The latest replies are
//    delayed, so that the client begins no further one. The stage ends when the client is silent.
// 2. answering: nothing more starts, a blocked command is withdrawn without a reply, and all that
//    has run is answered.
// 3. lingering: the connection is half-closed, and its input is discarded until the client closes.
//    A reply counts as delivered once the client's TCP has acknowledged it. After an earlier close,
//    the client's next write would reset the socket, which discards the kernel's send queue.
//
// Followers, HTTP and inner clients skip the waits for the client. A session that waits for work of
// the node, as in SHUTDOWN or SAVE, is left alone meanwhile, and delays nothing.
// Limits: see the constants in dismissal.cc. Only a reply that is still due is awaited without one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "base/env.h"
#include "base/ids.h"

namespace quoris::command {
struct Command;
}

namespace quoris::server {

class Connections;
class Runtime;
class Session;

// Returns true for what applications send, as opposed to handshakes and administrative commands.
[[nodiscard]] bool is_application_command(const command::Command& command);

// Returns false for sessions to which the role of client master means nothing.
[[nodiscard]] bool follows_master(const Session& session);

class Dismissal {
 public:
  // The state of the slowest session. The values are sent between nodes.
  enum class Progress : uint8_t {
    done = 0,
    closing = 1,    // all is answered, but a client may not have read its replies yet
    answering = 2,  // a command may run, or has run, whose reply has not been delivered
  };

  Dismissal(Runtime& runtime, Connections& connections)
      : runtime_(runtime), connections_(connections) {}

  // Dismisses the session, unless that has begun already. May be called while a command runs.
  void begin(Session& session);

  // Like begin(), but no further command of the session starts.
  void begin_now(Session& session);

  // Returns true if the client may be sending commands, or may have replies to read.
  [[nodiscard]] bool is_active(Session& session) const;

  [[nodiscard]] Progress progress() const { return progress_; }

  // Calls `done` when progress() is `done`, or after exit_wait_max_ns(), but not within this call.
  // REQUIRES: no earlier call is waiting.
  void await_exit(std::function<void()> done);

  // Notes that the node is about to end in an orderly way. await_exit() implies this.
  void expect_exit() { expects_exit_ = true; }

  // Calls `done` when the replies to all applications are delivered, or after kUnreadMaxNs. That
  // may be within this call, and always is without expect_exit().
  void await_delivery(std::function<void()> done);

  // Returns how long a node that ends waits for its clients.
  [[nodiscard]] uint64_t exit_wait_max_ns() const;

 private:
  enum class Stage : uint8_t { finishing, answering, lingering };

  struct Entry {
    Stage stage = Stage::finishing;
    bool was_active = false;
    bool awaits_delivery = false;  // an application's replies were undelivered at the half-close
    uint64_t since_ns = 0;         // when the stage began, or the stream last sent something
    uint64_t commands_seen = 0;
    uint64_t bytes_seen = 0;  // in the session's input buffer
    size_t unsent_seen = 0;
    uint32_t silent_polls = 0;
    uint32_t arrival_polls = 0;  // polls at which the node was waiting for the client
  };

  void schedule_poll(uint64_t delay_us);
  void poll();
  [[nodiscard]] Progress advance(Session& session, Entry& entry, uint64_t now_ns);
  [[nodiscard]] bool has_finished(Session& session, Entry& entry, uint64_t now_ns);
  void stop_commands(Session& session, Entry& entry);
  [[nodiscard]] bool close_if_answered(Session& session, Entry& entry);

  Runtime& runtime_;
  Connections& connections_;
  std::map<SessionId, Entry> entries_;
  Progress progress_ = Progress::done;
  bool is_poll_scheduled_ = false;
  std::function<void()> on_exit_;
  uint64_t exit_by_ns_ = 0;
  bool expects_exit_ = false;
  size_t slow_readers_ = 0;  // entries that awaited delivery at the last poll
  std::function<void()> on_delivered_;
  uint64_t delivery_by_ns_ = 0;
};

}  // namespace quoris::server

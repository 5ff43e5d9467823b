// ScriptedClient: a simulated client that sends the commands it is given and calls back with the
// replies.
//
// It connects when it has something to send: to a random deployed node, unless it is pinned to one.
// Several sends may be open at once; they share the connection and complete in order. Faults that
// isolate a node leave this client's links alone, so it keeps talking to deposed primaries.
// Invariants: every send calls back exactly once, and never from inside send().
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/transport.h"
#include "resp/reply_parser.h"
#include "sim/history.h"
#include "sim/world.h"

namespace quoris::sim {

using Words = std::vector<std::string>;

struct Reply {
  // `refused`: an error other than -UNCERTAIN, or the command was never sent. `unknown`:
  // -UNCERTAIN, a timeout or a broken connection.
  Outcome outcome = Outcome::unknown;
  // Without a reply from the node this is the error NOTSENT, TIMEOUT or CLOSED.
  resp::Value value = {};
  size_t node = 0;
  uint64_t life = 0;  // of the node's process that has answered (Machine::lives); 0: none has
  uint64_t sent_us = 0;
  uint64_t ended_us = 0;

  [[nodiscard]] bool is_ok() const { return outcome == Outcome::ok; }

  [[nodiscard]] bool is_null() const { return value.kind == resp::Value::Kind::null; }

  // The first word of an error; empty for other replies.
  [[nodiscard]] std::string_view code() const;
};

using Replies = std::vector<Reply>;

class ScriptedClient final : private ConnectHandler {
 public:
  using Done = std::function<void(const Replies&)>;
  using MessageHandler = std::function<void(const std::string& payload)>;

  static constexpr uint64_t kTimeoutUs = 5'000'000;

  explicit ScriptedClient(World& world);
  ScriptedClient(const ScriptedClient&) = delete;
  ScriptedClient& operator=(const ScriptedClient&) = delete;
  ~ScriptedClient() override;

  // Sends the commands in one write. `done` gets one reply for each. If the oldest open send gets
  // no reply for `timeout_us`, the client closes the connection.
  void send(const std::vector<Words>& commands, Done done, uint64_t timeout_us = kTimeoutUs);

  // Repeats all commands on new connections until all succeed, a few times at most. For reads.
  void send_until_ok(const std::vector<Words>& commands, Done done, int tries = kTries);

  // Closes the connection; open sends end as CLOSED. The next send connects again.
  void reconnect() { hang_up("CLOSED by the client"); }

  // The node of later connections; nullopt: a random one for each.
  void pin(std::optional<size_t> node) { pinned_ = node; }

  // False: the client reads nothing, so its replies pile up at the node.
  void set_reading(bool is_reading);

  // The client exceeds a limit on purpose, so a closed connection is not reported to observers.
  void expect_disconnects() { expects_disconnects_ = true; }

  // True: the docs allow the client's requests to take long, so they do not count as starving.
  void allow_long_waits(bool may_wait) { may_wait_ = may_wait; }

  // Commands that begin every later connection, such as CONSISTENCY. If one of them fails, the
  // client closes the connection.
  void set_setup(std::vector<Words> commands) { setup_ = std::move(commands); }

  // Published messages go to `handler` instead of being taken for replies.
  void set_message_handler(MessageHandler handler) { on_message_ = std::move(handler); }

  void after(uint64_t delay_us, std::function<void()> callback);

  // Changes whenever a connection ends, and with it the state that the node kept (WATCH, levels).
  [[nodiscard]] uint64_t connection() const { return connection_; }

  [[nodiscard]] bool is_idle() const { return open_.empty() && retries_ == 0; }

  [[nodiscard]] SimRng& rng() { return rng_; }

  [[nodiscard]] HostId host() const { return host_; }

 private:
  static constexpr int kTries = 4;

  struct Open {
    Words names;  // of the commands
    Replies replies;
    Done done;
    uint64_t sent_us = 0;
    uint64_t timeout_us = 0;
  };

  std::span<char> read_buffer() override { return is_reading_ ? buffer_ : std::span<char>(); }

  void on_read(size_t count) override;

  void on_drained() override {}

  void on_connected() override;
  void on_failed(const Error& error) override;
  void on_closed() override;

  void connect();
  void enqueue(const std::vector<Words>& commands, Done done, uint64_t timeout_us);
  void flush();
  void arm_deadline();
  void take(resp::Value value);
  void report(std::string_view error);
  void hang_up(std::string_view why);

  World& world_;
  size_t index_;
  SimRng rng_;
  SimClock clock_;
  SimTimers timers_;
  SimLoop loop_;
  HostId host_;
  std::optional<size_t> pinned_;
  std::vector<Words> setup_;
  MessageHandler on_message_;
  size_t node_ = 0;
  uint64_t life_ = 0;
  std::unique_ptr<Stream> stream_;
  bool is_connected_ = false;
  bool expects_disconnects_ = false;
  bool may_wait_ = false;
  bool is_reading_ = true;
  bool has_used_all_ = false;  // this connection has asked for the level ALL
  uint64_t progress_us_ = 0;   // when a reply last arrived, or reading resumed
  uint64_t connection_ = 1;
  size_t retries_ = 0;  // scheduled by send_until_ok(), and callbacks of a closed connection
  std::string unsent_;
  resp::ReplyParser parser_;
  std::deque<Open> open_;
  TimerId deadline_{0};
  std::array<char, 16UL * 1024> buffer_{};
};

}  // namespace quoris::sim

// Port: what serves HTTP. It takes connections as any StreamAcceptor does, TLS or not, and stands
// before the node in the loop's turn: what came by HTTP is given to the node's sessions before, and
// their answers go out behind it.
//
// Limits: a connection that has a session counts as a client (`maxclients`); of others, that have
// asked for nothing but their health, for nothing at all, or whose own commands are answered,
// there are kUnusedMax at most, and the oldest gives way. All bodies that wait have room for
// kBodiesMax of the largest.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/stream.h"

namespace quoris::http {

class Connection;

class Port final : public StreamAcceptor, public TurnHandler {
 public:
  static constexpr size_t kUnusedMax = 256;
  static constexpr uint64_t kBodiesMax = 2;

  struct Facts {
    uint64_t body_max = 0;      // the longest value that the node takes
    bool is_protected = false;  // protected mode: strangers are let in from this machine only
  };

  // All of it outlives this.
  struct Parts {
    Clock& clock;
    Timers& timers;
    StreamAcceptor& clients;  // the node's
    TurnHandler& node;
    std::function<Facts()> facts;
    // True if a Bearer token's text before the colon belongs to the default user's password.
    std::function<bool(std::string_view)> is_password_prefix = [](std::string_view) {
      return false;
    };
    // Each returns why its health check fails, or an empty string.
    std::function<std::string()> probe_readiness = [] { return std::string(); };
    std::function<std::string()> probe_stop = [] { return std::string(); };
    // True if the node, although it is not ready, takes care of the clients that it has.
    std::function<bool()> keeps_clients = [] { return false; };
    // Tells the size of the body that waits for a session of `clients`, and asks for more memory.
    // Returns false if it is refused. It may close other connections.
    std::function<bool(StreamHandler& session, uint64_t body_bytes, uint64_t more_bytes)>
        take_memory = [](StreamHandler&, uint64_t, uint64_t) { return true; };
  };

  explicit Port(Parts parts);
  ~Port() override;
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  // --- StreamAcceptor, TurnHandler --------------------------------------------------------------
  StreamHandler* accept(std::unique_ptr<Stream> stream) override;

  void on_unserved() override { parts_.clients.on_unserved(); }

  void run_turn() override;
  [[nodiscard]] bool wants_turn() const override;

  // Reads requests and sends responses while a script holds the event loop. The node pulls the
  // commands itself (Stream::read_now), because only it knows which sessions may get input.
  void serve_while_busy();

  // --- for its connections ----------------------------------------------------------------------
  [[nodiscard]] StreamAcceptor& clients() { return parts_.clients; }

  [[nodiscard]] Facts facts() const { return parts_.facts(); }

  [[nodiscard]] bool is_password_prefix(std::string_view text) const {
    return parts_.is_password_prefix(text);
  }

  [[nodiscard]] std::string probe_readiness() const { return parts_.probe_readiness(); }

  [[nodiscard]] std::string probe_stop() const { return parts_.probe_stop(); }

  [[nodiscard]] bool keeps_clients() const { return parts_.keeps_clients(); }

  [[nodiscard]] bool take_memory(StreamHandler& session, uint64_t body_bytes,
                                 uint64_t more_bytes) const {
    return parts_.take_memory(session, body_bytes, more_bytes);
  }

  [[nodiscard]] uint64_t now_ms() const;

  // Where bytes are read to, for one call.
  [[nodiscard]] std::span<char> scratch() { return scratch_; }

  // Connection::pump() is called before the node's next turn, hear() behind it.
  void note_pump(uint64_t id) { pumps_.push_back(id); }

  void note_news(uint64_t id) { news_.push_back(id); }

  // A connection opens a session (1) or drops it (-1).
  void count_session(int change) { sessions_ += static_cast<size_t>(change); }

  // The bytes of a connection's body change. False: there is no room for more.
  [[nodiscard]] bool count_body(uint64_t before, uint64_t after);

  // Destroys it.
  void remove(uint64_t id);

 private:
  void hear_sessions();
  void drop_unused();
  void schedule_look();
  void look();

  Parts parts_;
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<uint64_t> pumps_;
  std::vector<uint64_t> news_;
  uint64_t last_id_ = 0;
  size_t sessions_ = 0;
  uint64_t body_bytes_ = 0;
  TimerId timer_{0};  // 0: there is nothing to look after
  std::array<char, 64UL * 1024> scratch_{};
};

}  // namespace quoris::http

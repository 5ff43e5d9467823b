// SessionLine: a connection in memory to a session of the node.
//
// The node takes it as it takes a TCP client, by the same StreamAcceptor: so users, rights, limits,
// CLIENT LIST and all else hold for it. It shows the address of the client behind it.
//
// Phases: what is sent waits for pump(), which is called between reading and the node's turn. What
// the node answers within its turn is kept, and `on_news` only says that there is some. The
// session is told of the end by the destructor, which therefore must not run within the node's
// turn.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/byte_chain.h"
#include "base/stream.h"

namespace quoris::http {

class SessionLine {
 public:
  // `outside` outlives this. `on_news`: there are replies, the session reads again, or it is gone;
  // called from anywhere, also from within open(). `on_dropped`: the node has closed the session;
  // it may destroy the line.
  SessionLine(const Stream& outside, std::function<void()> on_news,
              std::function<void()> on_dropped);
  ~SessionLine();
  SessionLine(const SessionLine&) = delete;
  SessionLine& operator=(const SessionLine&) = delete;

  // Once. False: the node refuses; take_replies() may tell why.
  [[nodiscard]] bool open(StreamAcceptor& node);

  // `are_own`: they are this program's, and not the words of the client behind it. REQUIRES: all
  // before were answered.
  void send(ByteChain&& commands, bool are_own) {
    unsent_.splice(std::move(commands));
    says_own_names_ = are_own;
  }

  // The client has sent so many bytes, of which the session hears later: it isn't idle.
  void note_unseen(uint64_t bytes) { unseen_ += bytes; }

  // Bytes of replies that were taken and are not written yet count as the session's output.
  void set_held_bytes(size_t bytes) { held_bytes_ = bytes; }

  [[nodiscard]] size_t held_bytes() const { return held_bytes_; }

  // Returns the memory of commands and replies that wait here or for the client.
  [[nodiscard]] size_t memory() const {
    return unsent_.memory() + replies_.memory() + held_bytes_ + outside_.pending();
  }

  // Null if there is none.
  [[nodiscard]] StreamHandler* session() const { return session_; }

  // Gives the session what it takes now.
  void pump();

  // pump() has something to do.
  [[nodiscard]] bool has_unsent() const {
    return !unsent_.empty() || (is_input_over_ && !has_told_end_);
  }

  // Nothing more will be sent. A command that waits for others is given up then.
  void end_input();

  [[nodiscard]] ByteChain take_replies() { return std::move(replies_); }

  // The node has closed the session, or is about to: nothing more is answered.
  [[nodiscard]] bool has_ended() const { return end_ == nullptr || is_closing_; }

 private:
  class End;

  const Stream& outside_;
  std::function<void()> on_news_;
  std::function<void()> on_dropped_;
  End* end_ = nullptr;                // the session's stream; null: there is no session
  StreamHandler* session_ = nullptr;  // null: there is none, or it was told of the end
  ByteChain unsent_;
  ByteChain replies_;
  uint64_t unseen_ = 0;
  size_t held_bytes_ = 0;
  bool says_own_names_ = false;
  bool is_closing_ = false;
  bool is_input_over_ = false;
  bool has_told_end_ = false;
};

}  // namespace quoris::http

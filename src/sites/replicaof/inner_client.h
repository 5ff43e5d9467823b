// InnerClient: a client of this node that is no connection: its session gets what send() is given,
// and the replies come back as values.
//
// So what it writes takes the way of all writes: log, copies, the primaries of a cluster, events.
// Nothing limits it but its owner, and the node serves it in turn with others.
//
// Invariants: the session gets bytes only outside of turns, from flush(). When it is closed
// (CLIENT KILL, a stop), on_gone() follows, never within a call of this.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "resp/reply_parser.h"
#include "server/runtime/caller.h"

namespace quoris::server {

class Connections;
class Runtime;
class Session;

class InnerClient {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // Called within the node's turn: nothing may be flushed then.
    virtual void on_reply(resp::Value&& reply) = 0;
    virtual void on_gone() = 0;
  };

  // `address`: as CLIENT LIST and MONITOR show the client. The references and `link` outlive this.
  InnerClient(Runtime& runtime, Connections& connections, std::string address, Owner& owner,
              CallerPolicy policy = {}, LinkHooks* link = nullptr);
  ~InnerClient();
  InnerClient(const InnerClient&) = delete;
  InnerClient& operator=(const InnerClient&) = delete;

  // Goes to the session with the next flush().
  void send(std::string_view bytes) { unsent_ += bytes; }

  // Hands over what the session takes now, and the rest as it goes on. REQUIRES: no turn runs.
  void flush();

  // Returns null once the session is gone.
  [[nodiscard]] Session* session() const { return session_; }

 private:
  class Pipe;

  void later(void (InnerClient::*what)());
  void end();

  Runtime& runtime_;
  Connections& connections_;
  std::string address_;
  Owner& owner_;
  Pipe* pipe_ = nullptr;        // belongs to the session; null: that is gone
  Session* session_ = nullptr;  // the same
  std::string unsent_;
  size_t sent_ = 0;  // of unsent_
  resp::ReplyParser replies_;
  TimerId timer_{0};
};

}  // namespace quoris::server

// Connections: the node's clients: their sessions, their replies, and the limits on both.
#pragma once

#include "server/connection/client_memory.h"
#include "server/connection/client_pause.h"
#include "server/connection/clients.h"
#include "server/connection/replies.h"
#include "server/connection/session.h"

namespace quoris::server {

class Backpressure;
class Runtime;
class Storage;

// What connections tell and ask the parts that run commands. The assembly implements it.
class SessionOwner {
 public:
  virtual ~SessionOwner() = default;

  // A client is about to be accepted: the users have to be up to date.
  virtual void before_accept() = 0;

  // Anybody can be the default user.
  [[nodiscard]] virtual bool needs_no_password() = 0;

  // Nothing runs for a client before it has logged in.
  [[nodiscard]] virtual bool needs_login() = 0;

  virtual void on_open(Session& session) = 0;

  // Ends all subscriptions of the session. REQUIRES: no message is being delivered.
  virtual void unsubscribe(Session& session) = 0;

  // The session is about to be destroyed.
  virtual void on_close(Session& session) = 0;
};

class Connections {
 public:
  Connections(Runtime& runtime, Storage& storage, SessionOwner& owner)
      : runtime_(runtime),
        storage_(storage),
        owner_(owner),
        client_memory_(runtime, storage, *this),
        replies_(runtime, storage, *this),
        clients_(runtime, *this),
        client_pause_(runtime, *this) {}

  Connections(const Connections&) = delete;
  Connections& operator=(const Connections&) = delete;

  [[nodiscard]] SessionOwner& owner() { return owner_; }

  [[nodiscard]] Storage& storage() { return storage_; }

  [[nodiscard]] Clients& clients() { return clients_; }

  [[nodiscard]] Replies& replies() { return replies_; }

  [[nodiscard]] ClientPause& client_pause() { return client_pause_; }

  [[nodiscard]] ClientMemory& client_memory() { return client_memory_; }

  // Null until the node serves replicated data.
  [[nodiscard]] Backpressure* backpressure() { return backpressure_; }

  void serve(Backpressure& backpressure) { backpressure_ = &backpressure; }

  // The session has to log in before anything runs for it.
  [[nodiscard]] bool is_stranger(const Session& session) {
    return !session.authenticated && owner_.needs_login();
  }

 private:
  // To stay small a session keeps one reference, and finds runtime and storage here.
  friend class Session;

  Runtime& runtime_;
  Storage& storage_;
  SessionOwner& owner_;
  Backpressure* backpressure_ = nullptr;
  ClientMemory client_memory_;
  Replies replies_;
  Clients clients_;
  ClientPause client_pause_;
};

}  // namespace quoris::server

// ClientMemory: keeps what all clients hold together below `maxmemory-clients`.
//
// The sum is made of what each session held when it was last looked at: after it sent something,
// when its replies leave, and once a second. Above the limit the largest are closed, as many as it
// takes, but for those that asked for CLIENT NO-EVICT. Costs one comparison per look while the
// setting is 0. Source: redis.io, "Client eviction"; redis-server 7.0.15.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quoris::server {

class Connections;
class Runtime;
class Session;

class ClientMemory {
 public:
  ClientMemory(Runtime& runtime, Connections& connections)
      : runtime_(runtime), connections_(connections) {}

  // The session may hold more or less than before. May close it, or others.
  void note(Session& session) {
    if (limit_ != 0) count(session);
  }

  // Like note(), but also without a limit. Called for each session once a second.
  void count(Session& session);

  // Returns what all sessions hold. With many sessions, it is up to a second old.
  [[nodiscard]] uint64_t total() const;

  // The session is about to end: what it held doesn't count any more.
  void forget(const Session& session);

  void settings_changed();

 private:
  void evict();

  Runtime& runtime_;
  Connections& connections_;
  uint64_t limit_ = 0;  // 0: none
  uint64_t total_ = 0;
};

}  // namespace quoris::server

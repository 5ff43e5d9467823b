// WorkerPools: lets idle clients that repeat the same cross-slot pop share their first attempts.
//
// A pool is the clients of this node that send one blocking command, such as `BRPOP a b c 2`. Each
// first attempt is a transaction on all these keys. An attempt that finds nothing also proves that
// there was nothing for the clients that had arrived before it was sent, so these block without an
// attempt of their own.
//
// A large pool sends one attempt at a time, and one more for each attempt that finds an element.
// While many of its clients are blocked it also pauses between attempts, because those clients get
// the next elements anyway. Small pools never wait.
//
// Limits: a session is in one pool at most. Callbacks must not call end_attempt() or unblock().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/env.h"
#include "base/table_sizes.h"
#include "routing/remote_request.h"

namespace quoris::server {

class Runtime;

class WorkerPools {
 public:
  struct Pool {
    std::string_view name = {};
    // Resumes each client that has neither sent an attempt nor blocked, by ticket. The client
    // blocks if `shared_answer` is set, and sends its attempt otherwise.
    std::map<uint64_t, std::function<void()>> queued = {};
    const BlockingAnswer* shared_answer = nullptr;
    size_t blocked = 0;
    size_t attempts = 0;  // in flight
    size_t attempts_max = 1;
    uint64_t paused_until_us = 0;
    TimerId timer{0};

    [[nodiscard]] bool has_many_blocked() const;
  };

  explicit WorkerPools(Runtime& runtime) : runtime_(runtime) {}

  // Finds or creates a pool. The caller must add its client to `queued` or to `attempts`.
  [[nodiscard]] Pool& join(std::string name);

  // Returns null if a new client may send its attempt now. Otherwise queues the client, and returns
  // the place for its callback.
  [[nodiscard]] std::function<void()>* enqueue(Pool& pool, uint64_t ticket);

  // `answer` is null if the attempt has failed. `last_ticket` was the newest when it was sent.
  // This call and the next one may destroy the pool.
  void end_attempt(Pool& pool, const BlockingAnswer* answer, uint64_t last_ticket);
  void unblock(Pool& pool);

  [[nodiscard]] uint64_t now_us() const;

  void report_tables(TableSizes& tables) const { tables.add("worker_pools", pools_.size()); }

 private:
  [[nodiscard]] uint64_t pause_left_us(const Pool& pool) const;
  // Schedules the pool's next attempts, or destroys the pool if it has no client.
  void update(Pool& pool);

  Runtime& runtime_;
  std::map<std::string, Pool, std::less<>> pools_;
};

}  // namespace quoris::server

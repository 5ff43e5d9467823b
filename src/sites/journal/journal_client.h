// JournalClient: the journal as any node sees it, standalone or in a cluster.
//
// Requests go to the owner at QUORUM, so an answer shows only committed state. Those other than
// `read` run in the order of their submission. Callbacks run from a timer, never within a call, and
// not after this object is destroyed. A caller with a shorter life must guard its callback.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/table_sizes.h"
#include "base/weak_self.h"
#include "persistence/log_position.h"
#include "server/storage/journal_protocol.h"

namespace quoris::server {

class Runtime;
class Storage;

class JournalClient {
 public:
  using Done = std::function<void(JournalAnswer&&)>;

  JournalClient(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // `start` and `promote` are done only when the cluster map tells all primaries to render.
  void submit(JournalRequest request, Done done);

  // Like submit() for a read, but at the journal's end it waits for more bytes. After a second, or
  // if the id has changed, it is done without any.
  void await(JournalRequest read, Done done);

  // Returns the newest status that this node knows, for INFO. It may be uncommitted or a tick old.
  [[nodiscard]] store::JournalStatus last_status() const;

  // Gets the reads that would end as `trimmed`. It passes on the bytes, or none.
  using Fallback =
      std::function<void(const store::JournalStatus& status, const JournalRequest& read,
                         std::function<void(std::string)> done)>;

  void set_fallback(Fallback fallback) { fallback_ = std::move(fallback); }

  // --- for the node ------------------------------------------------------------------------------
  // Called after each turn, and when the log has advanced.
  void poll() {
    if (!waiters_.empty() || !unlogged_.empty()) [[unlikely]]
      release();
  }

  void tick();
  void report_tables(TableSizes& tables) const;

 private:
  struct Waiter {
    JournalRequest read;
    Done done;
    uint64_t until_us = 0;
    uint64_t retry_us = 0;
    uint64_t local_end = 0;  // of this node's replica, when the wait began
  };

  // An answer of a standalone node, which waits for the log like a client's reply.
  struct Unlogged {
    persistence::LogPosition position{0};
    JournalAnswer answer;
    Done done;
  };

  void send(JournalRequest request, Done done);
  void serve_here(const JournalRequest& request, Done done);
  void finish(JournalAnswer answer, Done done);
  void read_fallback(const JournalRequest& read, JournalAnswer answer, Done done);
  void await_map(JournalAnswer answer, Done done, uint64_t until_us);
  void attempt(Waiter waiter);
  void release();
  void later(uint64_t delay_us, std::function<void()> task);
  [[nodiscard]] uint64_t now_us() const;

  Runtime& runtime_;
  Storage& storage_;
  Fallback fallback_;
  std::vector<Waiter> waiters_;
  std::deque<Unlogged> unlogged_;
  store::JournalStatus last_status_;
  bool is_refreshing_ = false;
  WeakSelf<JournalClient> self_{*this};
};

}  // namespace quoris::server

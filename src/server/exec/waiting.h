// Waiting: who waits for which keys (BLPOP and its like), and serving those who wait.
//
// A command that waits is kept with its arguments. When a key has been filled, those who wait for
// it are served after the command (or the EXEC) that filled it, first come first served: each
// command is run again from its beginning until the key is used up. It sees the filled key in
// place of the keys it waits for, so it takes from that one whatever else is there. Who waits for
// a stream is run again whatever has become of it: it may have to be told that it is gone. A
// command that is served may fill a key in its turn; keys are gone through in the order in which
// they were filled. Limits: one command per session, with the memory of its arguments
// (Blocked::bytes). Source: the order of serving is redis-server 7.0.15's.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/table_sizes.h"
#include "command/data_context.h"
#include "command/table.h"
#include "server/connection/session.h"
#include "server/exec/wait_table.h"
#include "store/write/writer.h"

namespace quoris::server {

class Connections;
class Exec;
class Runtime;
class Storage;

class Waiting final : public store::KeyWaiters {
 public:
  Waiting(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec)
      : runtime_(runtime), storage_(storage), connections_(connections), exec_(exec) {}

  // Null while nobody waits: filling a key costs one branch then.
  [[nodiscard]] store::KeyWaiters* listener() { return waiters_.all().empty() ? nullptr : this; }

  // The session's command waits; its arguments are kept. REQUIRES: it is not blocked.
  void add(Session& session, const command::Command& command,
           std::span<const std::string_view> arguments, const command::WaitRequest& request);

  // What the command took until it waited: part of its time in the slow log.
  void note_spent(const Session& session, uint64_t nanoseconds);

  [[nodiscard]] bool has_ready() const { return !ready_.empty(); }

  // Serves those who wait for what has been filled. REQUIRES: no command runs.
  void serve();

  // In a cluster RemoteWaits has the blocked clients. It marks their keys, and serve() hands each
  // key back to it.
  void delegate_to(std::function<void(const WaitKey&)> serve_key) {
    delegate_ = std::move(serve_key);
  }

  void mark_ready(const WaitKey& key);

  // Returns true if the key holds the awaited type. `key.db` is a keyspace.
  [[nodiscard]] bool is_filled(WaitKeyView key) const;
  // The same, if it also has `count` elements. Those of a stream must be unread by the group.
  [[nodiscard]] bool has_elements(WaitKeyView key, std::string_view group, uint64_t count) const;
  // The same, if it is a stream with an entry behind this id. Not for the sequencer.
  [[nodiscard]] bool has_element_after(WaitKeyView key, std::string_view id) const;

  [[nodiscard]] BlockingKeys blocking_keys() const { return waiters_.blocking_keys(); }

  // Serves the waiting XREADGROUP CLAIM commands for which an entry is now idle long enough.
  // Call it periodically. REQUIRES: no command runs, and writes are allowed.
  void retry_claims();

  // --- KeyWaiters -------------------------------------------------------------------------------
  void key_filled(DbIndex db, std::string_view key) override;
  void dbs_swapped(DbIndex a, DbIndex b) override;

  void report_tables(TableSizes& tables) const {
    tables.add("blocked_commands", waiters_.all().size());
    tables.add("blocked_keys", waiters_.index().queues().size());
    tables.add("blocked_claims", waiters_.claimers());
  }

 private:
  struct Waiter : KeyWait {
    uint64_t spent_ns = 0;
  };

  friend class WaitTable<Waiter>;

  void serve_key(const WaitKey& key);
  // False: it goes on waiting.
  bool serve_waiter(SessionId id, const std::string& ready_key);
  void end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason);
  void forget(SessionId id);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  WaitTable<Waiter> waiters_;
  std::deque<WaitKey> ready_;  // filled and not served yet; each key once
  std::set<WaitKey, WaitKeyOrder> is_ready_;
  std::function<void(const WaitKey&)> delegate_;
  uint64_t next_ticket_ = 1;
};

}  // namespace quoris::server

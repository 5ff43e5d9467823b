// Whether watched keys have changed, and the transactions that depend on it.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "resp/reply_writer.h"
#include "server/connection/transaction.h"
#include "server/connection/watched_keys.h"

namespace quoris::server {

class Caller;
class Exec;
class Runtime;
class Session;
class Storage;

// The version of a key as WATCH and EXEC compare it. Counts as no access to the key, and emits
// nothing: an expired key is seen as absent without being removed.
[[nodiscard]] store::Version version_now(Exec& exec, DbIndex db, const store::HashedKey& key);

// Returns what WATCH remembers: the key's version, or a token if it is absent (absent_watches.h).
[[nodiscard]] store::Version begin_watch(Exec& exec, DbIndex db, const store::HashedKey& key);

// True if one of the keys has another version than it had when it was watched.
[[nodiscard]] bool have_changed(Exec& exec, const WatchedKeys& watched);

// The caller's reply says no more than that what was watched has changed. It waits for what
// happened to the keys, as a reader of them would.
void await_change(Storage& storage, Exec& exec, Caller& caller, const WatchedKeys& watched);

// Runs the queue of a caller without a session and replies with an array, or with a null array if a
// watched key has changed. REQUIRES: a batch of the outbox is open; all commands are on data; the
// transaction is not broken. If the queue runs, `ends` (optional) receives the offsets in
// reply.out() at which the array's header and each command's reply end.
void run_transaction(Runtime& runtime, Storage& storage, Exec& exec, Caller& caller,
                     const Transaction& transaction, const WatchedKeys& watched,
                     resp::ReplyWriter& reply, std::vector<size_t>* ends = nullptr);

// True if a key that the session watches has changed since: its EXEC will fail. Also tells CLIENT
// LIST; counts as no access to the keys.
[[nodiscard]] bool watched_keys_changed(Runtime& runtime, Exec& exec, Session& session);

// Call this when a command is answered with the error `code`. If the command is a WATCH, the next
// EXEC runs nothing: a client that pipelines both sees the error too late.
void note_failed_watch(Session& session, const command::Command& command, std::string_view code);

}  // namespace quoris::server

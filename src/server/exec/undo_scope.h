// UndoScope: makes the commands that run between begin() and commit() revocable.
//
// Until the commit, their mutations wait in the open batch of the outbox, messages and keyspace
// events in PubSub, and wake-ups of blocked clients in the undo log. A rollback drops all of them.
// MONITOR, command statistics and invalidations of client-side caches are not held back.
#pragma once

#include <cstddef>
#include <utility>

#include "store/render/command_text.h"
#include "store/write/undo_log.h"
#include "store/write/writer.h"

namespace quoris::server {

class Exec;
class Runtime;
class Storage;

class UndoScope {
 public:
  struct Savepoint {
    store::UndoLog::Savepoint log = store::UndoLog::kStart;
    size_t mutations = 0;  // later ones follow at this index of Outbox::open_batch()
    store::CommandText::Mark text = {};
    size_t messages = 0;
    store::KeyspaceStats stats;
  };

  UndoScope(Runtime& runtime, Storage& storage, Exec& exec);

  // Returns the savepoint of the start. REQUIRES: a batch of the outbox is open until commit().
  [[nodiscard]] Savepoint begin();

  [[nodiscard]] bool is_active() const { return log_.is_active(); }

  // REQUIRES for both: is_active(), and no command is in the middle of a change.
  [[nodiscard]] Savepoint savepoint();
  void roll_back(const Savepoint& savepoint);

  // As in UndoLog. The guard is also asked for the held messages.
  void begin_guard(store::UndoLog::Guard guard) { log_.begin_guard(std::move(guard)); }

  void end_guard() { log_.end_guard(); }

  [[nodiscard]] bool is_guarded() const { return log_.is_guarded(); }

  [[nodiscard]] bool is_refused() const { return log_.is_refused(); }

  // The bytes of the undo log and the held messages.
  [[nodiscard]] size_t memory() const;

  // Asks the guard for the held messages. Call this after each command.
  void admit_messages();

  // Keeps and releases all that was not rolled back. Does nothing if the scope has ended.
  void commit();

 private:
  Runtime& runtime_;
  Storage& storage_;
  Exec& exec_;
  store::UndoLog log_;
};

}  // namespace quoris::server

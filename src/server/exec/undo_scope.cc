#include "server/exec/undo_scope.h"

#include "base/assert.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

UndoScope::UndoScope(Runtime& runtime, Storage& storage, Exec& exec)
    : runtime_(runtime), storage_(storage), exec_(exec), log_(storage.store()) {}

UndoScope::Savepoint UndoScope::begin() {
  QUORIS_ASSERT(storage_.outbox().is_open());
  log_.begin();
  exec_.pubsub().hold();
  return savepoint();
}

UndoScope::Savepoint UndoScope::savepoint() {
  return {.log = log_.savepoint(),
          .mutations = storage_.outbox().open_batch().size(),
          .text = storage_.outbox().open_text().mark(),
          .messages = exec_.pubsub().held(),
          .stats = runtime_.stats().keyspace};
}

void UndoScope::roll_back(const Savepoint& savepoint) {
  log_.roll_back(savepoint.log);
  storage_.outbox().truncate(savepoint.mutations);
  storage_.outbox().open_text().truncate(savepoint.text);
  exec_.tracking().note_truncated(savepoint.mutations);
  exec_.pubsub().drop_held(savepoint.messages);
  store::KeyspaceStats& stats = runtime_.stats().keyspace;
  stats.changes = savepoint.stats.changes;
  stats.expired = savepoint.stats.expired;
  stats.expired_fields = savepoint.stats.expired_fields;
}

size_t UndoScope::memory() const { return log_.memory() + exec_.pubsub().held_memory(); }

void UndoScope::admit_messages() { log_.admit(exec_.pubsub().held_memory()); }

void UndoScope::commit() {
  log_.commit();
  exec_.pubsub().release();
}

}  // namespace quoris::server

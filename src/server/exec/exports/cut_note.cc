#include "server/exec/exports/cut_note.h"

#include "server/runtime/runtime.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"

namespace quoris::server {

CopyPoint end_of_journal(const store::JournalStatus& status) {
  return {.id = status.header.id,
          .offset = status.end,
          .db = status.header.database.value_or(DbIndex{0})};
}

CutNote cut_note(Runtime& runtime, Storage& storage, PartitionIndex partition) {
  if (partition != PartitionIndex{0}) return {};
  const store::JournalStatus status = storage.journal().status();
  // A cluster stores its source's stream before it applies it, so its data may be behind the end.
  if (status.header.is_following && runtime.cluster() != nullptr) return {};
  return {.journal_end = end_of_journal(status)};
}

}  // namespace quoris::server

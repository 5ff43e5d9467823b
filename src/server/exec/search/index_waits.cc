#include "server/exec/search/index_waits.h"

#include "server/exec/dispatcher.h"
#include "server/runtime/runtime.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {

bool IndexWaits::must_wait(const Planned& planned) {
  Session& session = *planned.session;
  if (planned.command == nullptr) return false;
  const bool is_throttled = storage_.indexing().is_throttled(session.id());
  if (!session.in_multi()) return is_throttled && planned.command->may_change_data();
  if (!planned.command->has(command::runs_queue)) return false;
  return is_throttled;
}

}  // namespace quoris::server

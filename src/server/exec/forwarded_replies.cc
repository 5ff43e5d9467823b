#include "server/exec/forwarded_replies.h"

#include "base/planted.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/member/member.h"
#include "server/exec/request_memory.h"
#include "server/runtime/caller.h"
#include "server/runtime/runtime.h"
#include "server/storage/replica_memory.h"

namespace quoris::server {

uint64_t peak_at_coordinator(uint64_t reply_bytes, bool is_wrapped) {
  return reply_bytes <= RequestMemory::kAlwaysAdmitted ? 0 : reply_bytes * (is_wrapped ? 3 : 2);
}

bool fits_at_coordinator(Runtime& runtime, Storage& storage, const Caller& caller,
                         uint64_t reply_bytes) {
  const uint64_t peak =
      peak_at_coordinator(reply_bytes, caller.in_exec() || caller.blocker != nullptr);
  if (peak == 0 || caller.client_session() != nullptr || caller.policy.ignores_replies ||
      runtime.replication() == nullptr ||
      QUORIS_PLANTED("memory: a primary ignores the memory of the client's node")) {
    return true;
  }
  const member::RunningRequest request = runtime.cluster()->busy().running();
  return request.id == 0 || has_memory_for_clients(runtime, storage, request.coordinator, peak);
}

}  // namespace quoris::server

// The part of Node that measures memory, and decides which of it counts against `maxmemory`.
#include <algorithm>

#include "base/planted.h"
#include "server/node/node.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

namespace {

uint64_t memory_of_scripts(const Scripts& scripts, const Functions& functions) {
  const script::Engine* const engine = scripts.engine_if_any();
  const script::Libraries* const libraries = functions.libraries_if_any();
  return (engine == nullptr ? 0 : engine->interpreter_memory() + engine->text_memory()) +
         (libraries == nullptr ? 0 : libraries->interpreter_memory());
}

}  // namespace

uint64_t Node::used_memory() const {
  const uint64_t heap = host_.thread_heap_bytes();
  return heap != 0 ? heap : store_.memory();
}

uint64_t Node::counted_memory() const {
  const uint64_t heap = host_.thread_heap_bytes();
  if (heap == 0) return store_.memory();
  // Evicting writes more to the log: it would go on until no key is left.
  const uint64_t without_log = heap - std::min<uint64_t>(heap, durability_.memory());
  if (!serves_shared_data_) return without_log;
  if (QUORIS_PLANTED("server: replication buffers count as data")) {
    return without_log - std::min<uint64_t>(without_log, shared_data_->replication().memory());
  }
  // In a cluster a buffer on one node would cost keys on all replicas. So this names what counts,
  // not what doesn't: no buffer can be overlooked, whoever adds it.
  return std::min(without_log,
                  startup_memory_ + store_.memory() + memory_of_scripts(scripts_, functions_));
}

uint64_t Node::uncounted_memory() const {
  const uint64_t used = used_memory();
  return used - std::min(used, counted_memory());
}

}  // namespace quoris::server

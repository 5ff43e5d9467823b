// The memory check of FUNCTION RESTORE, whose payload may be compressed.
#pragma once

#include <string_view>

#include "base/memory_guard.h"
#include "rdb/payload.h"

namespace quoris::server {

// Returns true for a damaged payload too, so that Functions::read() reports the damage.
[[nodiscard]] inline bool has_memory_for_libraries(std::string_view payload, MemoryGuard& memory) {
  MemoryClaim claim(&memory);
  return rdb::libraries_in(payload, &claim) || !claim.is_refused();
}

}  // namespace quoris::server

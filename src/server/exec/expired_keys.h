// Decides what a command does with the expired keys that it meets.
#pragma once

#include "command/spec.h"
#include "server/runtime/caller.h"
#include "server/runtime/write_gate.h"
#include "store/write/writer.h"

namespace quoris::server {

// Where expiry is refused, the key's removal is up to the source, whose writes must still find it.
[[nodiscard]] inline store::ExpiredKeys expired_keys_for(const WriteGate& gate,
                                                         const Caller& caller,
                                                         const command::CommandSpec& spec) {
  const bool is_write = spec.has(command::write);
  const bool may_remove =
      is_write ? gate.allows(GateAction::expire_on_write) : gate.allows(GateAction::expire_on_read);
  if (may_remove && !caller.keeps_expired) [[likely]]
    return store::ExpiredKeys::remove;
  return is_write && gate.refuses(GateAction::expire_on_write) ? store::ExpiredKeys::keep
                                                               : store::ExpiredKeys::hide;
}

}  // namespace quoris::server

// The fence at the primaries of a cluster that stops being a source.
//
// A forwarded write may arrive after its sender has given up, or from a node with a stale map.
// Behind the journal's final offset it would exist only at this site.
#pragma once

#include <optional>

#include "base/planted.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

// Returns true if the caller's writes get -READONLY, although its own node has admitted them.
[[nodiscard]] inline bool is_behind_demotion(Runtime& runtime, const Caller& caller) {
  const std::optional<SourceSetting>& source = runtime.upstream().source;
  const bool is_late = source ? source->was_demoted && runtime.refuses_writes_of(caller)
                              : runtime.gate().refuses(GateAction::forwarded_write);
  return is_late && !QUORIS_PLANTED("roles: a primary runs a late write");
}

}  // namespace quoris::server

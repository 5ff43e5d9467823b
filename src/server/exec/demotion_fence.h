// The fence at the primaries of a cluster that stops being a source.
//
// A forwarded write may arrive after its sender has given up, or from a node with a stale map. Behind
// the journal's final offset it would exist only at this site.
#pragma once

#include <optional>

#include "server/runtime/runtime.h"

namespace quoris::server {

// Returns true if the caller's writes get -READONLY, although its own node has admitted them.
[[nodiscard]] inline bool is_behind_demotion(Runtime& runtime, const Caller& caller) {
  const std::optional<SourceSetting>& source = runtime.upstream().source;
  if (!source) return runtime.switchover() == Switchover::sealed;
  return source->was_demoted && runtime.refuses_writes_of(caller);
}

}  // namespace quoris::server

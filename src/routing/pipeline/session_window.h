// Opens the window on a session's input.
#pragma once

#include "routing/pipeline/window.h"
#include "server/connection/session.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

// `front` is the session's next command, or the command inside it.
[[nodiscard]] inline PipelineWindow window_of(const FactTable& table, const Runtime& runtime,
                                              Session& session, const Facts& front) {
  return {table,
          {.key_layout = runtime.key_layout(), .partitions = runtime.partitions()},
          session.reader(),
          session.progress.executed,
          front};
}

}  // namespace quoris::server

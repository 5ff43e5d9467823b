// PipelineState: what routing remembers about a connection from one command to the next. Pure.
//
// Commands have the numbers of Session::next_command(). docs/internals/requests.md, "Routes".
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "server/connection/read_barriers.h"

namespace quoris::server {

// Consecutive buffered reads that share one snapshot.
struct ReadRun {
  uint64_t first = 0;
  uint64_t end = 0;
  uint64_t began_ns = 0;
  uint64_t took_ns = 0;
  std::vector<std::string> replies = {};  // empty until the run is valid; then one for each command
};

struct PipelineState {
  std::unique_ptr<ReadBarriers> barriers;  // null until the first read that may need one
  std::unique_ptr<ReadRun> run;            // null unless one is open, or has replies left
  // The commands before this one begin no run: they have been examined for one already.
  uint64_t runs_from = 0;
  // The commands before this one begin no bundle, because an earlier one has done harm.
  uint64_t bundles_from = 0;
  // Before this command, bundles avoid the keys of blocked clients, because one has met such a key.
  uint64_t contended_until = 0;
  // Counts the latest commands that could not run in place because they followed a request.
  uint16_t detours = 0;

  // Returns true if the run has this command's reply, or is about to.
  [[nodiscard]] bool is_in_run(uint64_t command) const {
    return run != nullptr && command < run->end;
  }
};

}  // namespace quoris::server

// A cut: a position of the journal that corresponds to one state of all partitions.
//
// It is a transaction that locks every partition. So its marker in partition 0's spool follows all
// earlier writes and precedes all later ones, and a primary that applies it holds exactly the
// earlier ones. Commands wait only for its locks, which have the usual timeouts.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/exec/exports/export_protocol.h"

namespace quoris::server {

class Runtime;

struct Cut {
  std::string id = {};
  uint64_t offset = 0;  // committed, and behind every write that had run before take_cut()
  DbIndex database{0};
  std::vector<ExportAnswer> partitions = {};  // the answers to `begin`, none of them an error
};

// Takes a cut, from any node. If `begin` is set, each primary serves it at the cut. `done` is
// called from a timer. An error's message is a RESP error with its code; the call may then be
// repeated.
// REQUIRES: runtime.partitions() > 1, and the map has a journal.
void take_cut(Runtime& runtime, const std::optional<ExportRequest>& begin,
              std::function<void(Result<Cut>)> done);

}  // namespace quoris::server

// Finds the pipelines in which split reads alternate with other commands, such as MGET, SET, MGET.
//
// Each such read waits for the commands before it and holds those behind it, which costs several
// round trips. At the sequencer, the reads and the commands between them share one batch.
// docs/internals/reads.md, "Snapshot reads".
#pragma once

namespace quoris::server {

class Runtime;
class Session;

// Examines the buffered commands from the session's next one on, which is a split read, and updates
// Session::interleaving. No command is examined twice.
void find_interleaved_reads(const Runtime& runtime, Session& session);

}  // namespace quoris::server

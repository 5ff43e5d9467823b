#include "cluster/control/identity/raft_history.h"

#include <fmt/format.h>

#include "base/planted.h"
#include "persistence/paths.h"

namespace quoris::control {

void RaftHistory::open(const Context& context, raft::Raft& raft) {
  const Self& self = context.self;
  const Status opened =
      mark_.open(context.env.disk, persistence::join(self.directory, persistence::kRaftCommitName),
                 self.file.cluster_id);
  if (!opened) {
    context.log.write(LogLevel::warning,
                      "raft: cannot keep a mark of the commit index: {}. Check the disk",
                      opened.error().message);
  }
  const persistence::CommitMark::Entry last = mark_.load();
  raft.recall_committed({.index = LogIndex{last.index}, .term = Term{last.term}});
}

void RaftHistory::mark(const raft::Raft& raft) {
  if (QUORIS_PLANTED("restore: the commit index is stored late")) return;
  const raft::LogBase entry = raft.committed_entry();
  mark_.store({.term = raw(entry.term), .index = raw(entry.index)});
}

std::optional<StartMode> RaftHistory::check(const raft::Raft& raft) {
  if (raft.is_contradicted()) {
    return StartMode{.kind = StartMode::Kind::diverged,
                     .cause = "the Raft leader lacks entries that this node knows to be committed"};
  }
  if (raft.lost_index() == LogIndex{0}) return std::nullopt;
  return StartMode{
      .kind = StartMode::Kind::outdated,
      .cause = fmt::format("this node acknowledged Raft entries up to {}, but its data directory "
                           "lacks them: files were lost, or restored from an older copy",
                           raw(raft.lost_index()))};
}

}  // namespace quoris::control

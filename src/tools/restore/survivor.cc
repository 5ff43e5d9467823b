#include "tools/restore/survivor.h"

#include <fmt/format.h>

#include <array>
#include <optional>

#include "base/text.h"
#include "tools/restore/backup.h"

namespace quoris::tools::restore {

namespace {

size_t count_lacking(const Backup& backup) {
  const Choice choice = choose_replicas(std::array{backup.replicas()});
  return choice.missing + choice.unfinished;
}

std::vector<std::string> describe_transactions(Backup& backup) {
  if (backup.history().newest_seen == BatchId{0}) return {};
  while (backup.use_older_snapshot()) {
  }
  if (const size_t lacking = count_lacking(backup); lacking > 0) {
    return {fmt::format("TRANSACTIONS MAY BE TORN: this node lacks {}, and so their part of every",
                        counted(lacking, "partition")),
            "transaction. Only `quoris restore` with directories of other nodes can supply them."};
  }
  const std::array states{backup.replicas()};
  const std::array histories{&backup.history()};
  const std::optional<Cut> cut =
      consistent_cut({.states = states, .histories = histories}, choose_replicas(states));
  if (!cut) {
    return {"TRANSACTIONS MAY BE TORN: some partitions have transactions that others lack, and the",
            "log is too short to roll them back."};
  }
  if (cut->rolled_back == 0 && cut->with_losses > 0) {
    return {"TRANSACTIONS MAY BE TORN: the cluster had already lost parts of some, and went on."};
  }
  if (cut->rolled_back == 0 && cut->last >= backup.history().newest_commit) {
    return {"Every transaction across partitions in this node's log is whole or absent. Those that",
            "were under way are finished or dropped when it starts."};
  }
  return {"TRANSACTIONS MAY BE TORN: some partitions have transactions that others may lack.",
          "For whole ones, don't start this node: roll back into a new node or cluster with",
          fmt::format("`quoris restore {} --partial --to HOST:PORT`.", backup.directory())};
}

}  // namespace

Survivor inspect_survivor(Disk& disk, const std::string& directory, int64_t now_ms) {
  const auto opened = Backup::open(disk, directory, now_ms);
  if (!opened) {
    return {.transactions = {"TRANSACTIONS COULD NOT BE CHECKED: " + opened.error().message}};
  }
  Backup& backup = **opened;
  const size_t lacking = count_lacking(backup);
  return {.transactions = describe_transactions(backup),
          .lacking = lacking,
          .is_sharded = backup.partitions() > 1,
          .key_layout = backup.key_layout()};
}

}  // namespace quoris::tools::restore

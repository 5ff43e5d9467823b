#include "tools/restore/choice.h"

#include <tuple>

namespace quoris::tools::restore {

namespace {

bool is_prefix(const data::ReplicaState& replica) {
  return replica.completeness != data::Completeness::partial;
}

bool is_better(const data::ReplicaState& replica, const data::ReplicaState& than) {
  return std::tuple(is_prefix(replica), replica.position) >
         std::tuple(is_prefix(than), than.position);
}

}  // namespace

Choice choose_replicas(std::span<const std::vector<data::ReplicaState>> directories) {
  Choice choice;
  if (directories.empty()) return choice;
  for (size_t partition = 0; partition < directories[0].size(); ++partition) {
    // A node without a copy has this mark.
    data::ReplicaState best;
    std::optional<size_t>& source = choice.sources.emplace_back();
    for (size_t i = 0; i < directories.size(); ++i) {
      const data::ReplicaState& replica = directories[i][partition];
      if (!is_better(replica, best)) continue;
      best = replica;
      source = i;
    }
    if (!source) {
      ++choice.missing;
    } else if (!is_prefix(best)) {
      ++choice.unfinished;
    }
  }
  return choice;
}

}  // namespace quoris::tools::restore

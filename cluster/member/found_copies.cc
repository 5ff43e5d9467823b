#include "cluster/member/found_copies.h"

#include <utility>

#include "cluster/data/copies.h"

namespace quoris::member {

using persistence::Awaited;

void FoundCopies::watch(persistence::Recovery::Options& recovery) {
  recovery.imposing = data::marks_of(partitions_);
  recovery.on_batch = [this](std::span<const store::Mutation> batch) {
    recount_.on_batch(batch);
    removals_.on_batch(batch);
  };
}

Found FoundCopies::take(const persistence::DataDirectory& directory,
                        const persistence::Recovery::Report& report, BootNumber boot) {
  const persistence::Identity& identity = directory.identity();
  const bool is_first_life = boot <= BootNumber{1} || !directory.has_served();
  const bool is_clean = identity.clean_end.has_value();
  const bool was_unlogged = directory.was_unlogged();
  // Whole epochs may be missing. An interrupted start has not logged what it found of that.
  const bool may_lack_epochs = was_unlogged || identity.awaited == Awaited::starting;
  const bool lost_power =
      !is_clean && !directory.is_same_boot() && identity.awaited != Awaited::synced;

  Found found{.marks = recount_.marks(), .removals = std::move(removals_)};
  if (is_first_life) return found;
  // What a repair left out may lie anywhere: such a copy is no prefix of anything.
  found.is_forgotten = report.log.follows_repair || !recount_.has_marks();
  found.is_shortened = may_lack_epochs || lost_power || report.log.torn_bytes > 0;
  found.was_unlogged = was_unlogged;
  if (!may_lack_epochs) return found;
  for (data::Mark& mark : found.marks) {
    if (mark.is_whole()) mark.state = data::CopyState::shortened;
    mark.claim = data::kAnyPlace;
  }
  return found;
}

}  // namespace quoris::member

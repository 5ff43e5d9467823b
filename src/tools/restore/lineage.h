// Lineage: the changes of one partition that survived all failovers, as far as the logs show.
//
// It proves that a replica at its stop (timeline.h) lacks no earlier change: some log must hold the
// next surviving change as a late one. A log can't show that if its replica was down or lagged, and
// then got the changes on both sides of the moment in one resync.
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "tools/restore/timeline.h"

namespace quoris::tools::restore {

class Lineage {
 public:
  // The timelines outlive this object.
  Lineage(std::span<const Timeline> timelines, size_t partition);

  // Returns true if a failover is known to have discarded the change at `position`.
  [[nodiscard]] bool has_discarded(const data::Position& position) const;

  // Returns true if every surviving change that `state` lacks is known to be late.
  [[nodiscard]] bool is_up_to_date(const data::ReplicaState& state) const;

 private:
  // Returns the last position in the history of `state` that survived.
  [[nodiscard]] std::optional<data::Position> last_shared(const data::ReplicaState& state) const;

  std::vector<const Timeline::Replica*> replicas_;
  std::map<Epoch, uint64_t> ends_;  // the number of the last surviving change of each epoch
};

}  // namespace quoris::tools::restore

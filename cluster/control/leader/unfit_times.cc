#include "cluster/control/leader/unfit_times.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/control/leader/leader_policy.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::control {

namespace {

// A leader that is new, or was frozen, doesn't know what happened meanwhile.
constexpr uint64_t kObservationGapMaxUs = 500'000;

bool is_of_no_use(const topology::Member& member, const MemberView& seen) {
  if (member.state == topology::MemberState::down || seen.has_unusable_disk) return true;
  return member.state == topology::MemberState::stale &&
         (seen.flags & membership::Notes::kHasLoaded) == 0;
}

}  // namespace

void UnfitTimes::observe(const topology::ClusterMap& map, const LeaderView& view, uint64_t now_us) {
  const uint64_t step_us =
      std::min(now_us - std::exchange(observed_us_, now_us), kObservationGapMaxUs);
  const uint64_t reset_us = QUORIS_PLANTED("healing: each start resets the unfit time")
                                ? 0
                                : healing_delay_us(map, topology::kHealAfterSetting);
  topology::keep_members(records_, map);
  for (const topology::Member& member : map.members) {
    Record& record = records_[member.number];
    const bool was_unfit =
        std::exchange(record.is_unfit, is_of_no_use(member, view.look(member.number)));
    (was_unfit ? record.unfit_us : record.fit_us) += step_us;
    if (record.is_unfit) {
      record.fit_us = 0;
      if (!was_unfit) ++record.outages;
    } else if (record.fit_us >= reset_us) {
      record = {.fit_us = record.fit_us};
    }
  }
}

}  // namespace quoris::control

// Members that are down, stale or suspect: the condition `member-down`, with its effect and with
// what the cluster does next. Other conditions that only follow from it are marked as such.
//
// Any node predicts the leader's healing (control/leader/healer.h) from its own view, so the times
// are estimates. Pure.
#pragma once

#include "monitoring/verdict/verdict.h"
#include "view/node_table.h"

namespace quoris::server {

// Returns true if the member gets `member-down`. A vacated one without replicas is not missed.
[[nodiscard]] bool is_absent(const member::ClusterView& view, NodeNumber node);

// Returns true if absent members, or their healing, are all that keeps the plan unsettled.
[[nodiscard]] bool do_absences_explain_plan(const member::ClusterView& view,
                                            const PlanStatus& shown);

void blame_absence(ActiveCondition& consequence);

// Says when a vacated member is removed.
[[nodiscard]] std::string outlook_of_vacated(const topology::ClusterMap& map,
                                             const topology::Member& member);

// REQUIRES: `verdict` has all conditions about availability, redundancy and healing.
void add_absent_members(const member::ClusterView& view, const PlanStatus& shown, Verdict& verdict);

}  // namespace quoris::server

// The log lines that tell an operator about changes of members, leadership and gossip's opinion.
#pragma once

#include <string>

#include "cluster/control/health/health_judge.h"
#include "cluster/control/timekeeper.h"

namespace quoris::control {

// Returns the member's name, or "node 7" if the map lacks it.
[[nodiscard]] std::string name_for_log(const topology::ClusterMap& map, NodeNumber node);

// Logs how the members differ from those in `before`.
void log_member_changes(const Context& context, const topology::ClusterMap& before,
                        const membership::Gossip& gossip, const Timekeeper& time);
void log_degraded_members(const Context& context, const topology::ClusterMap& before,
                          const HealthJudge& judge);
void warn_if_two_members(const Context& context);
void log_leader(const Context& context, NodeNumber leader, Term term);
void log_gossip_event(const Context& context, const membership::Event& event);

// Logs what a due split waits for, and the beginning and end of each attempt.
void log_split(const Context& context, const topology::ClusterMap& before);

}  // namespace quoris::control

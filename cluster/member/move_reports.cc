#include "cluster/member/move_reports.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "cluster/member/contract/timing.h"
#include "cluster/topology/primaries.h"

namespace quoris::member {

void MoveReports::add(PartitionIndex partition, Epoch epoch, bool can_wait) {
  Report& report = reports_[partition];
  if (epoch > report.epoch) report = {.epoch = epoch, .can_wait = can_wait};
}

bool MoveReports::has_new() const {
  return !is_under_way_ && std::ranges::any_of(reports_, [](const auto& reported) {
    return reported.second.due_us == 0 && !reported.second.can_wait;
  });
}

std::optional<topology::SwitchMoves> MoveReports::take_due(const topology::ClusterMap& map,
                                                           uint64_t now_us,
                                                           const topology::IndexStates& indexes) {
  if (is_under_way_ || reports_.empty()) return std::nullopt;
  forget_ended(map);
  const bool takes_all =
      now_us >= gathered_us_ || std::ranges::any_of(reports_, [&](const auto& reported) {
        return reported.second.due_us <= now_us && !reported.second.can_wait;
      });
  std::vector<topology::PrimaryChoice> choices;
  for (auto& [partition, report] : reports_) {
    if (report.due_us > now_us || (report.can_wait && !takes_all)) continue;
    report.due_us = now_us + timing().move_report_retry_us;
    choices.push_back({.partition = partition, .synced = {}});
  }
  if (choices.empty()) return std::nullopt;
  std::vector<topology::PrimaryStep> steps =
      topology::choose_primaries(map, topology::Among::future, choices, indexes);
  // No proposal is possible if none of the future replicas can be a primary right now.
  if (steps.empty()) return std::nullopt;
  is_under_way_ = true;
  gathered_us_ = now_us + timing().move_report_batching_us;
  return topology::SwitchMoves{.steps = std::move(steps)};
}

void MoveReports::forget_ended(const topology::ClusterMap& map) {
  std::erase_if(reports_, [&map](const auto& reported) {
    const topology::Partition* entry = map.find(reported.first);
    return entry == nullptr || entry->epoch != reported.second.epoch || !entry->is_moving();
  });
}

}  // namespace quoris::member

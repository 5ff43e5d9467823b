#include "cluster/control/identity/fork_alarm.h"

#include <fmt/format.h>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "base/text.h"

namespace quoris::control {

namespace {

// A refused node calls again within two seconds (BusOptions::refused_backoff_us).
constexpr uint64_t kRefusalMemoryUs = 5'000'000;

}  // namespace

std::string claimed_suffix(std::string_view cluster_id) {
  return fmt::format("#claimed-{}{}", cluster_id, kDivergedSuffix);
}

void ForkAlarm::on_refused(const bus::RefusalReport& report) {
  if (report.notice.reason != bus::Refusal::outdated ||
      QUORIS_PLANTED("restore: a running fork is not reported"))
    return;
  const uint64_t now_us = context_.now_us();
  refusals_.try_emplace(report.node.number, Refusals{.first_us = now_us}).first->second.last_us =
      now_us;
}

void ForkAlarm::on_query(const RejoinQuery& query) {
  if (!query.name.ends_with(kDivergedSuffix) ||
      QUORIS_PLANTED("restore: only the diverged node reports it"))
    return;
  quarantined_ =
      quote_for_display(query.name.substr(0, query.name.size() - kDivergedSuffix.size()));
  reported_us_ = context_.now_us();
}

void ForkAlarm::run() {
  if (refusals_.empty() && quarantined_.empty()) return;
  if (reported_us_ + kRefusalMemoryUs < context_.now_us()) quarantined_.clear();
  std::erase_if(refusals_, [now_us = context_.now_us()](const auto& entry) {
    return entry.second.last_us + kRefusalMemoryUs < now_us;
  });
  context_.conditions.clear(Condition::history_diverged);
  if (!quarantined_.empty()) {
    context_.conditions.raise(
        Condition::history_diverged,
        fmt::format("node {} is in quarantine, and may hold writes that the cluster lacks",
                    quarantined_));
  }
  for (const auto& [peer, refusals] : refusals_) {
    if (refusals.last_us < refusals.first_us + kRefusalMemoryUs) continue;
    context_.conditions.raise(Condition::history_diverged,
                              fmt::format("this node and node {} have different histories: one "
                                          "side runs on copied or restored directories",
                                          raw(peer)));
  }
}

}  // namespace quoris::control

#include "server/storage/replica_disks.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"

namespace quoris::server {
namespace {

constexpr uint64_t kDiskReportLifeNs = 10 * kNsPerSecond;

// `reachable` has no entry for a member that is down. Such a member can't be part of the majority,
// but its absence alone is no reason to blame the disks.
DiskLevel majority_disk_level(std::span<const NodeNumber> replicas,
                              const std::map<NodeNumber, DiskLevel>& reachable) {
  std::vector<DiskLevel> levels;
  for (const NodeNumber node : replicas) {
    const auto found = reachable.find(node);
    if (found != reachable.end()) levels.push_back(found->second);
  }
  if (levels.empty()) return DiskLevel::has_room;
  std::ranges::sort(levels);
  return levels[std::min(replicas.size() / 2, levels.size() - 1)];
}

}  // namespace

void ReplicaDisks::announce(DiskLevel own) {
  const NodeNumber self = runtime_.cluster()->number();
  const bool has_changed = std::exchange(own_, own) != own;
  const topology::Member* const listed = runtime_.cluster()->map().find(self);
  if (own != DiskLevel::has_room && listed != nullptr) {
    reports_[self] = {.level = own,
                      .until_ns = runtime_.env().clock.monotonic_ns() + kDiskReportLifeNs,
                      .boot = listed->boot};
  }
  // A peer may miss the news of room. So that is repeated until the last report has lapsed.
  const bool repeats =
      reports_.contains(self) && !QUORIS_PLANTED("disk space: room is announced only once");
  if (has_changed || repeats || own != DiskLevel::has_room) {
    const member::Notification report{.kind = member::Notification::Kind::disk_level,
                                      .subject = std::to_string(raw(self)),
                                      .text = std::to_string(static_cast<int>(own))};
    for (const topology::Member& peer : runtime_.cluster()->map().members) {
      if (peer.number != self) runtime_.replication()->notify(peer.number, report);
    }
  }
  update();
}

void ReplicaDisks::receive(const member::Notification& notification) {
  if (QUORIS_PLANTED("disk space: a primary ignores its replicas' disks")) return;
  const auto node = static_cast<NodeNumber>(parse_uint64(notification.subject).value_or(0));
  const uint64_t number = parse_uint64(notification.text).value_or(UINT64_MAX);
  if (number > static_cast<uint64_t>(DiskLevel::exhausted)) return;
  const topology::Member* const sender = runtime_.cluster()->map().find(node);
  if (sender == nullptr) return;
  const auto level = static_cast<DiskLevel>(number);
  Report& report = reports_[node];
  report.boot = sender->boot;
  report.until_ns = runtime_.env().clock.monotonic_ns() + kDiskReportLifeNs;
  if (std::exchange(report.level, level) != level) update();
}

void ReplicaDisks::update() {
  std::erase_if(reports_, [this](const auto& one) {
    const topology::Member* const sender = runtime_.cluster()->map().find(one.first);
    return sender == nullptr || sender->boot != one.second.boot ||
           one.second.level == DiskLevel::has_room ||
           one.second.until_ns < runtime_.env().clock.monotonic_ns();
  });
  levels_.clear();
  worst_ = worst_here_ = DiskLevel::has_room;
  should_hand_over_ = false;
  if (reports_.empty() && own_ == DiskLevel::has_room) return;

  const member::ClusterView view = runtime_.cluster()->view();
  std::map<NodeNumber, DiskLevel> reachable;
  for (size_t i = 0; i < view.statuses.size(); ++i) {
    if (view.statuses[i].state == member::DisplayState::down) continue;
    reachable[view.map().members[i].number] = DiskLevel::has_room;
  }
  for (const auto& [node, report] : reports_) reachable[node] = report.level;
  reachable[view.self] = own_;

  for (const topology::Partition& partition : view.map().partitions) {
    const DiskLevel level = std::max(majority_disk_level(partition.replicas, reachable),
                                     majority_disk_level(partition.future, reachable));
    levels_.push_back(level);
    worst_ = std::max(worst_, level);
    if (!topology::contains(partition.replicas, view.self)) continue;
    worst_here_ = std::max(worst_here_, level);
    should_hand_over_ = should_hand_over_ || level < own_;
  }
}

}  // namespace quoris::server

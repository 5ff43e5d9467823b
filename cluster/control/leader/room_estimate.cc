#include "cluster/control/leader/room_estimate.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/join_strings.h"
#include "base/memory_guard.h"
#include "base/planted.h"
#include "cluster/control/leader/leader_policy.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/healing.h"

namespace quoris::control {

using topology::DataSize;
using topology::RoomReport;

namespace {

// How much of its data limit a receiver may fill. The rest is for the estimate's error, and for
// writes during the moves. The differences keep moves from being begun and cancelled in turn.
constexpr uint64_t kHolderPercent = 90;
constexpr uint64_t kReopenedPercent = 95;
constexpr uint64_t kSurgePercent = 98;
constexpr uint64_t kFullPercent = 100;
// Evictable keys may take this much more. So a cache of three nodes can lose its fourth.
constexpr uint64_t kEvictedPercent = 50;

// Less is within the estimate's error, and must not keep a full cluster from changing.
constexpr uint64_t kUncheckedMoveBytes = 64 << 10;
constexpr uint64_t kUncheckedMovesPerLimit = 1024;
// Moves in a cluster with less data don't wait for reports.
constexpr uint64_t kLittleDataBytes = 8 << 20;

// Stands in until the first report arrives.
RoomReport report_from_gossip(const membership::Load& load, const MemberView& seen,
                              uint64_t replicas) {
  RoomReport report;
  if (load.maxmemory != 0) report.memory_limit = load.maxmemory;
  if (seen.is_disk_low) report.disk_limit = 0;
  report.evicts = (seen.flags & membership::Notes::kEvicts) != 0;
  const uint64_t bytes = seen.keys == uint64_t{0} ? 0 : load.memory;
  report.usual =
      DataSize{.memory = bytes, .unevictable = report.evicts ? 0 : bytes}.divided_by(replicas);
  return report;
}

uint64_t missing_memory(const RoomReport& report, const DataSize& data, uint64_t percent) {
  const auto missing = [&report](uint64_t bytes, uint64_t allowed_percent) {
    return net_growth((report.overhead + bytes) * 100 / allowed_percent, report.memory_limit);
  };
  if (!report.evicts) return missing(data.memory, percent);
  const uint64_t all = QUORIS_PLANTED("healing: a cache may evict any amount") ? 0 : data.memory;
  return std::max(missing(data.unevictable, percent), missing(all, percent + kEvictedPercent));
}

std::vector<bool> partitions_after(const topology::ClusterMap& map,
                                   const std::vector<topology::PlaceStep>& moves, NodeNumber node) {
  std::vector<bool> planned(map.partitions.size());
  for (size_t i = 0; i < planned.size(); ++i) {
    planned[i] = topology::contains(map.partitions[i].settled(), node);
  }
  for (const topology::PlaceStep& move : moves) {
    planned[raw(move.partition)] = topology::contains(move.replicas, node);
  }
  return planned;
}

}  // namespace

bool is_unmeasured(const topology::ClusterMap& map, const topology::Partition& partition) {
  const auto is_down = [&map](NodeNumber node) {
    return map.find(node)->state == topology::MemberState::down;
  };
  return std::ranges::all_of(partition.replicas, is_down) && !must_move(map, partition) &&
         !QUORIS_PLANTED("healing: a partition of unknown size moves");
}

std::string describe_shortages(const topology::ClusterMap& map, const RoomShortages& shortages) {
  constexpr size_t kNamedMax = 3;
  std::vector<std::string> parts;
  for (const auto& [node, lack] : shortages) {
    if (parts.size() == kNamedMax) break;
    const std::string amount = lack.bytes == 0 ? "" : fmt::format("{} bytes of ", lack.bytes);
    parts.push_back(fmt::format("{} lacks {}{}", map.find(node)->name, amount, lack.resource));
  }
  return join_strings(parts, ", ");
}

// --- sizes ---------------------------------------------------------------------------------------

RoomEstimate::RoomEstimate(const topology::ClusterMap& map, const LeaderView& view) : map_(map) {
  for (const topology::Member& member : map.members) read_member(member, view);
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    const DataSize& size = sizes_.emplace_back(estimate_size(i));
    total_ += size;
    for (const topology::Since& holder : map.partitions[i].since) {
      Node& node = nodes_.at(holder.node);
      node.unexplained = net_growth(node.unexplained, size.memory);
      if (!node.held[i]) node.is_receiving = true;
    }
  }
  for (const auto& [number, node] : nodes_) {
    if (missing_memory(node.report, total_, kHolderPercent) > 0 ||
        topology::disk_space_for(total_.snapshot) > node.report.disk_limit) {
      is_ample_ = total_.memory < kUncheckedMoveBytes;
    }
  }
}

void RoomEstimate::read_member(const topology::Member& member, const LeaderView& view) {
  Node& node = nodes_[member.number];
  for (const topology::Partition& partition : map_.partitions) {
    node.held.push_back(topology::contains(partition.replicas, member.number));
  }
  if (member.state == topology::MemberState::down) return;
  const MemberView seen = view.look(member.number);
  const bool is_current = seen.room != nullptr && seen.room->partitions == node.held.size();
  if (!is_current && can_be_primary(map_, member.number)) is_complete_ = false;
  if (is_current) {
    node.report = *seen.room;
    if (node.report.has_joined_recently) has_recent_joiner_ = true;
  } else if (seen.load && (seen.flags & membership::Notes::kHasLoaded) != 0) {
    const auto replicas = std::count(node.held.begin(), node.held.end(), true);
    node.report = report_from_gossip(*seen.load, seen, static_cast<uint64_t>(replicas));
  } else {
    return;
  }
  if (seen.has_unusable_disk) node.report.disk_limit = 0;
  node.unexplained = node.report.stored;
  node.is_known = !node.report.has_stopped_replicas;
}

// The median, because a replica may be behind, and a report may be older than a move.
DataSize RoomEstimate::estimate_size(size_t partition) const {
  std::vector<DataSize> reported;
  for (const NodeNumber number : map_.partitions[partition].replicas) {
    const Node& node = nodes_.at(number);
    if (!node.is_known) continue;
    reported.push_back(node.report.size_of(static_cast<PartitionIndex>(partition)));
  }
  std::ranges::sort(reported, {}, &DataSize::memory);
  return reported.empty() ? DataSize() : reported[reported.size() / 2];
}

bool RoomEstimate::lacks_reports() const {
  return !is_complete_ && (!is_ample_ || total_.memory > kLittleDataBytes);
}

// --- one receiver --------------------------------------------------------------------------------

uint64_t RoomEstimate::percent_allowed(NodeNumber number) const {
  const bool was_closed = is_closed(map_, number);
  if (is_waiting_newcomer(map_, number) || !holds_replicas(map_, number)) {
    return was_closed ? kReopenedPercent : kFullPercent;
  }
  if (nodes_.at(number).is_receiving && !was_closed) return kFullPercent;
  // A departure soon after a join is a replacement too: the cluster returns to its former size.
  if (has_recent_joiner_ && std::ranges::any_of(map_.members, &topology::Member::departs) &&
      !QUORIS_PLANTED("healing: a surge counts as shrinking")) {
    return was_closed ? kReopenedPercent : kSurgePercent;
  }
  return kHolderPercent;
}

// Returns true if a member that is no larger holds all those partitions. Nothing gets worse then,
// and a full cluster can replace a machine with an equal one.
bool RoomEstimate::mirrors_peer(const Node& node, const std::vector<bool>& planned,
                                uint64_t RoomReport::*limit) const {
  if (QUORIS_PLANTED("healing: a full member can't be replaced")) return false;
  return std::ranges::any_of(nodes_, [&](const auto& entry) {
    const Node& peer = entry.second;
    const uint64_t size = peer.report.*limit;
    // Equal machines differ a little.
    if (!peer.is_known || size == 0 || size - size / 64 > node.report.*limit) return false;
    return std::equal(planned.begin(), planned.end(), peer.held.begin(),
                      [](bool is_planned, bool is_held) { return is_held || !is_planned; });
  });
}

std::optional<RoomShortage> RoomEstimate::shortage(const Node& node,
                                                   const std::vector<bool>& planned,
                                                   uint64_t percent) const {
  if (QUORIS_PLANTED("healing: the receivers' room is ignored")) return std::nullopt;
  DataSize data{.memory = node.unexplained};
  DataSize incoming;
  for (size_t i = 0; i < planned.size(); ++i) {
    if (!planned[i]) continue;
    data += sizes_[i];
    if (!node.held[i]) incoming += sizes_[i];
  }
  const uint64_t unchecked = std::clamp<uint64_t>(
      node.report.memory_limit / kUncheckedMovesPerLimit, 1, kUncheckedMoveBytes);
  if (incoming.memory < unchecked) return std::nullopt;
  const uint64_t memory = missing_memory(node.report, data, percent);
  if (memory > 0 && !mirrors_peer(node, planned, &RoomReport::memory_limit)) {
    return RoomShortage{.resource = topology::kLacksMemory, .bytes = memory};
  }
  if (node.report.disk_limit == 0) return RoomShortage{.resource = topology::kLacksDisk};
  // The report leaves out the temporary files of running resyncs, which take up to twice the data.
  const uint64_t space = node.report.disk_limit + (node.is_receiving ? 2 * incoming.snapshot : 0);
  const uint64_t disk = net_growth(topology::disk_space_for(data.snapshot), space);
  if (disk == 0 || mirrors_peer(node, planned, &RoomReport::disk_limit) ||
      QUORIS_PLANTED("healing: disk space is not predicted")) {
    return std::nullopt;
  }
  return RoomShortage{.resource = topology::kLacksDisk, .bytes = disk};
}

// --- plans ---------------------------------------------------------------------------------------

// A newcomer that can't hold its whole share may still hold the replicas of the member it replaces.
RoomEstimate::Fitting RoomEstimate::fit_plan() const {
  const auto stalled = [](const Fitting& one) {
    return one.plan.blocked + one.plan.cancels.size();
  };
  Fitting balanced = close_until_fitting(false);
  if (stalled(balanced) == 0 || balanced.closed.empty() || !has_displaced_replicas(map_) ||
      QUORIS_PLANTED("healing: balancing takes the room of a replacement")) {
    return balanced;
  }
  Fitting deferred = close_until_fitting(true);
  return std::move(stalled(deferred) < stalled(balanced) ? deferred : balanced);
}

RoomEstimate::Fitting RoomEstimate::close_until_fitting(bool defers_balancing) const {
  topology::ClusterMap supposed = map_;
  const auto suppose = [&supposed](const topology::MapChange& change) {
    static_cast<void>(topology::apply(supposed, LogIndex{raw(supposed.version) + 1}, change));
  };
  suppose(topology::mark_deferral(defers_balancing));
  for (const auto& [number, node] : nodes_) suppose(topology::mark_closed(number, {}));
  Fitting fitting{.defers_balancing = defers_balancing};
  for (bool has_closed = true; std::exchange(has_closed, false);) {
    fitting.plan = make_plan(supposed);
    for (const auto& [number, node] : nodes_) {
      if (fitting.closed.contains(number)) continue;
      const std::optional<RoomShortage> lack = shortage(
          node, partitions_after(map_, fitting.plan.moves, number), percent_allowed(number));
      if (!lack) continue;
      fitting.closed.emplace(number, *lack);
      suppose(topology::mark_closed(number, lack->resource));
      has_closed = true;
    }
  }
  return fitting;
}

RoomShortages RoomEstimate::trim(std::vector<topology::PlaceStep>& batch) const {
  std::erase_if(batch, [this](const topology::PlaceStep& step) {
    return is_unmeasured(map_, *map_.find(step.partition));
  });
  if (is_ample_) return {};
  RoomShortages shortages;
  std::vector<topology::PlaceStep> kept;
  for (topology::PlaceStep& step : batch) {
    const topology::PlaceStep& move = kept.emplace_back(std::move(step));
    const auto lacks_room = [&](NodeNumber number) {
      const Node& node = nodes_.at(number);
      if (node.held[raw(move.partition)]) return false;
      std::vector<bool> peak = partitions_after(map_, kept, number);
      for (size_t i = 0; i < peak.size(); ++i) peak[i] = peak[i] || node.held[i];
      const std::optional<RoomShortage> lack = shortage(node, peak, kFullPercent);
      if (lack) shortages.emplace(number, *lack);
      return lack.has_value();
    };
    if (must_move(map_, *map_.find(move.partition))) continue;
    if (std::ranges::any_of(move.replicas, lacks_room)) kept.pop_back();
  }
  batch = std::move(kept);
  return shortages;
}

}  // namespace quoris::control

// RoomEstimate: predicts from the members' reports whether the receivers of moves have enough
// memory and disk space. README.md lists the rules. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/planner.h"
#include "cluster/topology/room_report.h"

namespace quoris::control {

class LeaderView;

struct RoomShortage {
  std::string_view resource{};  // topology::kLacksMemory or kLacksDisk
  uint64_t bytes = 0;           // 0: unknown
};

using RoomShortages = std::map<NodeNumber, RoomShortage>;

// Returns true if no replica can report the partition's size, so that its move has to wait.
[[nodiscard]] bool is_unmeasured(const topology::ClusterMap& map,
                                 const topology::Partition& partition);

// Names the first few members, and what they lack.
[[nodiscard]] std::string describe_shortages(const topology::ClusterMap& map,
                                             const RoomShortages& shortages);

class RoomEstimate {
 public:
  // `map` must outlive this object.
  RoomEstimate(const topology::ClusterMap& map, const LeaderView& view);

  // A report is missing or predates the split, and there is enough data for that to matter.
  [[nodiscard]] bool lacks_reports() const;

  // Every member could take all partitions.
  [[nodiscard]] bool is_ample() const { return is_ample_; }

  struct Fitting {
    RoomShortages closed{};
    topology::Plan plan{};  // once those members are closed
    bool defers_balancing = false;
  };

  // Opens all members, and closes those that lack room until the whole plan fits. Defers
  // balancing if that lets more replicas leave the members that must give them up.
  [[nodiscard]] Fitting fit_plan() const;

  // Removes the moves that don't fit before their receivers have given other replicas away,
  // and those of partitions whose replicas are all down.
  RoomShortages trim(std::vector<topology::PlaceStep>& batch) const;

 private:
  struct Node {
    topology::RoomReport report{};
    std::vector<bool> held{};  // by partition
    uint64_t unexplained = 0;  // what it stores beyond the estimated sizes
    bool is_known = false;
    bool is_receiving = false;
  };

  void read_member(const topology::Member& member, const LeaderView& view);
  [[nodiscard]] Fitting close_until_fitting(bool defers_balancing) const;
  [[nodiscard]] topology::DataSize estimate_size(size_t partition) const;
  [[nodiscard]] uint64_t percent_allowed(NodeNumber number) const;
  [[nodiscard]] bool mirrors_peer(const Node& node, const std::vector<bool>& planned,
                                  uint64_t topology::RoomReport::*limit) const;
  [[nodiscard]] std::optional<RoomShortage> shortage(const Node& node,
                                                     const std::vector<bool>& planned,
                                                     uint64_t percent) const;

  const topology::ClusterMap& map_;
  std::map<NodeNumber, Node> nodes_;
  std::vector<topology::DataSize> sizes_;  // by partition
  topology::DataSize total_;
  bool is_complete_ = true;
  bool is_ample_ = true;
  bool has_recent_joiner_ = false;
};

}  // namespace quoris::control

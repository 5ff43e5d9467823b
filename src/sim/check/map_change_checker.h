// MapChangeChecker: a committed change of the cluster map has only the effects that its proposer
// could know to be safe.
//
//  - A change that names a member as of some version leaves it alone if it has changed since.
//  - A partition changes only by a step that names its present epoch.
//  - A member that is down stays in the map, unless the operator has sent REMOVE for it or a
//    successor has its name. It may hold the only record of acknowledged writes.
//
// A node applies several entries in one turn, so the checker replays them one by one on its own
// copy of the map.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/topology/map_change.h"
#include "sim/observer.h"
#include "sim/world.h"

namespace quoris::sim {

class MapChangeChecker final : public Checker {
 public:
  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "map changes"; }

 private:
  struct Replay {
    topology::ClusterMap map;
    std::map<NodeNumber, LogIndex> changed_at;  // the last entry that was seen to change a member
  };

  void on_turn(Machine& machine) override;
  void on_removal(Machine& machine) override;

  void on_retired_removal(NodeNumber node) override { removed_.insert(node); }

  void note_number(Machine& machine);
  void replay_change(Replay& replay, LogIndex index, const topology::MapChange& change);
  void check_members(Replay& replay, const std::vector<topology::Member>& before,
                     const topology::SeenMember* seen);
  template <class Step>
  void check_steps(const topology::ClusterMap& map, const std::vector<Epoch>& before,
                   const std::vector<Step>& steps);
  void complain_of(const topology::ClusterMap& map, const std::string& text);

  std::map<std::string, Replay> replays_;  // by the id of the cluster
  std::map<size_t, NodeNumber> numbers_;   // by machine: the member that ran there last
  std::set<NodeNumber> removed_;           // REMOVE was sent for these
};

}  // namespace quoris::sim

// A leader's policy with scripted members, for the tests of healing.
#pragma once

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <string>

#include "base/units.h"
#include "cluster/control/leader/leader_policy.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/host_identity.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::control::healer_test {

using Catch::Contains;
using membership::Notes;
using topology::MemberState;
using topology::testing::node;
using topology::testing::nodes;

inline topology::Newcomer recent_node(uint64_t number, char rack) {
  return topology::testing::newcomer(number, std::string(1, rack));
}

// Runs the policy of node 1, and carries out its orders. `racks` has a letter for each member.
struct Healing final : topology::testing::TestCluster, LeaderView {
  explicit Healing(std::string_view racks, uint16_t partitions = 1)
      : TestCluster(partitions, 3, recent_node(1, racks[0])) {
    set(topology::kDataSetting, "shared");
    set(topology::kHealAfterSetting, "30");
    set(topology::kForgetAfterSetting, "60");
    configuration.voters = nodes({1});
    start(1);
    for (const char rack : racks.substr(1)) {
      add(rack);
      run(3);
    }
  }

  void set(std::string_view name, const char* value) { map.put_setting(name, value); }

  void start(uint16_t number) {
    Notes notes{.flags = Notes::kHasLoaded};
    notes.set_behind(0);
    views[number] = {.was_heard = true,
                     .boot = BootNumber{1},
                     .flags = notes.flags,
                     .clock_offset_us = 0,
                     .keys = 100,
                     .has_caught_up = true,
                     .is_lease_over = true,
                     .load = membership::Load{.memory = 1'000'000}};
  }

  void add(char rack = 'a', std::string_view name = {}) {
    topology::Newcomer who = recent_node(raw(map.next_number), rack);
    if (!name.empty()) who.name = name;
    const NodeNumber number = must(topology::AddMember{.newcomer = who}).number;
    must(topology::announce_host_identity(number, {.kernel = who.identity}));
    start(raw(number));
  }

  void kill(uint16_t number) { views[number].liveness = Liveness::down; }

  [[nodiscard]] MemberView look(NodeNumber number) const override { return views.at(raw(number)); }

  void run(uint64_t seconds) {
    constexpr uint64_t kStepUs = 250'000;
    for (uint64_t i = 0; i < seconds * kUsPerSecond / kStepUs; ++i) {
      limits.now_us += kStepUs;
      for (auto& [number, view] : views) {
        if (view.liveness == Liveness::down) view.down_us += kStepUs;
        if (view.down_us == 0 && number != silent) view.map_version = map.version;
      }
      report_rooms();
      const Orders orders = policy.decide(map, configuration, *this, node(1), limits);
      for (const topology::MapChange& change : orders.changes) must(change);
      if (orders.configuration) reconfigure(*orders.configuration);
      end_moves([this](const topology::Partition& partition) {
        return do_moves_end && std::ranges::all_of(partition.future, [this](NodeNumber one) {
                 return can_be_primary(map, one);
               });
      });
    }
  }

  void report_rooms() {
    if (sizes.empty()) return;
    for (auto& [number, view] : views) {
      std::vector<topology::SizedReplica> replicas;
      for (size_t i = 0; i < sizes.size(); ++i) {
        if (!topology::contains(map.partitions[i].replicas, node(number))) continue;
        replicas.push_back({.partition = static_cast<PartitionIndex>(i), .size = sizes[i]});
      }
      rooms[number].set_sizes(replicas);
      rooms[number].partitions = static_cast<uint32_t>(sizes.size());
      view.room = &rooms[number];
    }
  }

  void reconfigure(const raft::Change& change) {
    std::erase(configuration.voters, change.node);
    std::erase(configuration.learners, change.node);
    if (change.kind == raft::ChangeKind::remove) return;
    auto& to =
        change.kind == raft::ChangeKind::promote ? configuration.voters : configuration.learners;
    to.insert(std::ranges::lower_bound(to, change.node), change.node);
  }

  [[nodiscard]] bool lists(uint16_t number) const { return map.find(node(number)) != nullptr; }

  [[nodiscard]] const topology::Member& member(uint16_t number) const {
    REQUIRE(lists(number));
    return *map.find(node(number));
  }

  [[nodiscard]] bool vacated(uint16_t number) const { return is_vacated(map, member(number)); }

  [[nodiscard]] bool holds(uint16_t number) const { return holds_replicas(map, node(number)); }

  [[nodiscard]] bool waits(uint16_t number) const { return is_waiting_newcomer(map, node(number)); }

  [[nodiscard]] std::string obstacle() {
    return policy.healer().obstacle() + policy.guard().obstacle();
  }

  raft::Configuration configuration;
  std::map<uint16_t, MemberView> views;
  std::vector<topology::DataSize> sizes;  // by partition; empty: there is only gossip
  std::map<uint16_t, topology::RoomReport> rooms;
  LeaderPolicy policy;
  LeaderLimits limits{.clock_limit_us = 500'000, .voter_away_us = 10'000'000, .moves_at_once = 4};
  uint16_t silent = 0;  // has died, but nobody has noticed
  bool do_moves_end = true;
};

}  // namespace quoris::control::healer_test

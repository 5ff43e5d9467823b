// Clusters that share data, as far as control goes. No data moves: stand-ins report moves as
// primaries would.
#pragma once

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "cluster/topology/map_check.h"
#include "cluster/topology/planner.h"
#include "cluster/topology/primaries.h"
#include "tests/cluster/control/control_world.h"

namespace quoris::control::testing {

class SharedWorld;

// The data path of one node: copies come into line as soon as their nodes may handle data.
class StandIn final : public member::DataPath {
 public:
  StandIn(SharedWorld& world, size_t index) : world_(world), index_(index) {}

  void begin_life() {
    map_ = nullptr;
    balanced_ = LogIndex{0};
    has_lease_ = false;
    reported_.clear();
  }

  [[nodiscard]] std::span<const bus::RowInfo> messages() const override { return {}; }

  Status on_message(const bus::Sender& /*from*/, bus::Words /*words*/) override { return ok(); }

  void on_link_up(NodeNumber /*member*/, bus::LinkKind /*link*/) override {}

  void on_link_down(NodeNumber /*member*/, bus::LinkKind /*link*/) override {}

  void on_room(NodeNumber /*member*/, bus::LinkKind /*link*/) override {}

  void on_map(const topology::ClusterMap& map) override { map_ = &map; }

  void on_lease(LogIndex /*map_version*/) override { has_lease_ = true; }

  void run_turn() override;

  [[nodiscard]] bool wants_turn() const override { return false; }

  // A copy that is to be there in this epoch has come into line.
  [[nodiscard]] bool has(PartitionIndex partition, Epoch epoch) const {
    return has_lease_ && map_ != nullptr && map_->find(partition) != nullptr &&
           map_->find(partition)->epoch >= epoch;
  }

 private:
  void hand_over(TestNode& node, const topology::Primary& self);

  SharedWorld& world_;
  size_t index_;
  const topology::ClusterMap* map_ = nullptr;
  bool has_lease_ = false;
  std::map<PartitionIndex, Epoch> reported_;
  LogIndex balanced_{0};  // the version for which hand_over() has looked
};

class SharedWorld {
 public:
  explicit SharedWorld(size_t nodes, uint16_t partitions = 64, uint64_t seed = 1) : world(0, seed) {
    for (size_t i = 0; i < nodes; ++i) add_node();
    world.node(0).config.shares_data = true;
    world.node(0).config.partitions = partitions;
  }

  TestNode& add_node() {
    TestNode& node = world.add_node();
    stand_ins_.push_back(std::make_unique<StandIn>(*this, stand_ins_.size()));
    node.data_path = stand_ins_.back().get();
    return node;
  }

  void restart(size_t index) {
    stand_ins_[index]->begin_life();
    REQUIRE(world.node(index).start());
  }

  void kill(size_t index) {
    world.node(index).kill();
    stand_ins_[index]->begin_life();
  }

  // By a node that has the number now.
  [[nodiscard]] bool has(NodeNumber number, PartitionIndex partition, Epoch epoch) {
    for (size_t i = 0; i < stand_ins_.size(); ++i) {
      if (!world.node(i).is_up() || world.control(i).number() != number) continue;
      return stand_ins_[i]->has(partition, epoch);
    }
    return false;
  }

  // The leader's; if there is none, of a node that is up.
  [[nodiscard]] const topology::ClusterMap& map() {
    size_t index = world.leader();
    if (index == world.size()) {
      for (index = 0; !world.node(index).is_up();) ++index;
    }
    return world.control(index).map();
  }

  [[nodiscard]] bool is_at_rest(size_t members) {
    if (world.leader() == world.size() || map().version == busy_version_) return false;
    if (map().members.size() != members || !world.is_settled()) return false;
    const bool is_done = !is_moving() && topology::without_primary(map()).empty() &&
                         topology::make_plan(map()).is_settled();
    if (!is_done) busy_version_ = map().version;
    return is_done;
  }

  [[nodiscard]] bool is_moving() {
    return std::ranges::any_of(map().partitions, &topology::Partition::is_moving);
  }

  uint64_t rest(size_t members, uint64_t ms_max = 5'000) {
    const uint64_t took =
        world.until([&] { return is_at_rest(members); }, ms_max, "the cluster is at rest");
    CHECK(topology::check(map()));
    world.advance_ms(1'000);  // a proposal may be on its way that changes nothing any more
    const uint64_t version = raw(map().version);
    world.advance_ms(1'000);
    CHECK(raw(map().version) == version);
    return took;
  }

  // LEAVE and REMOVE, asked of the leader.
  void let_go(std::string_view name) {
    const topology::Member& member = *map().find_name(name);
    const topology::SetDeparting change{
        .member = {.number = member.number, .boot = member.boot, .version = map().version},
        .departs = true};
    world.control(world.leader()).propose(change, [](const ProposalResult& result) {
      CHECK(result.kind == ProposalResult::Kind::applied);
    });
  }

  [[nodiscard]] bool is_state(std::string_view name, topology::MemberState state) {
    const topology::Member* member = map().find_name(name);
    return member != nullptr && member->state == state;
  }

  // All changes of partitions so far.
  [[nodiscard]] uint64_t epochs() {
    uint64_t sum = 0;
    for (const topology::Partition& partition : map().partitions) sum += raw(partition.epoch);
    return sum;
  }

  [[nodiscard]] size_t primacies(std::string_view name) {
    const NodeNumber number = map().find_name(name)->number;
    return static_cast<size_t>(
        std::ranges::count_if(map().partitions, [number](const topology::Partition& partition) {
          return partition.primary.node == number;
        }));
  }

  ControlWorld world;

 private:
  std::vector<std::unique_ptr<StandIn>> stand_ins_;
  LogIndex busy_version_{0};  // of the last map that left work to do; planning it again is slow
};

}  // namespace quoris::control::testing

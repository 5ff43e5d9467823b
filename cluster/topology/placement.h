// Where every copy of every partition should be: the present table, changed as little as will do.
//
// 1. Copies on members that are not to hold any more go, as do those beyond the replication factor.
// 2. What is missing is given to the node that needs it most (a rack the partition isn't on yet,
//    then who is below bounds, then below its share, then within bounds), the ring choosing among
//    equals.
// 3. Loads out of bounds are brought within (balance.h), by moves that don't lessen the number of
//    racks of a partition, and if that doesn't do, by others.
// 4. Partitions that could stand on more racks do, as far as bounds allow.
//    With spread-replicas, "more racks" in all steps means a lower colocation cost, which includes
//    hosts (failure_domains.h), and two nodes swap replicas where bounds allow no single move.
// Each of these changes lessens, in this order: copies missing or too many, what loads are out of
// bounds in sum, partitions on too few racks. Nothing is changed that is in order. So whoever makes
// only the first of them and then begins anew comes to an end, and so does who makes all.
//
// A partition that moves already is left alone, and counted as it will be, and so is one that has
// to change but can't (blocked). Members that are down keep what they hold and their share, but get
// nothing. So do closed members (closed_members.h).
// Degraded nodes get a majority of a partition only if no other node can take a missing replica.
// While a node is degraded, step 3 gives up no rack, and makes no move that strains() a partition.
// A pinned partition (pins.h) goes to its nodes first, and stays there.
// Pure.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <utility>
#include <vector>

#include "cluster/topology/balance.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/failure_domains.h"
#include "cluster/topology/pins.h"
#include "cluster/topology/ring.h"

namespace quoris::topology {

class Placement {
 public:
  // Changes at least `limit` partitions, if so many have to be; more only to end a chain of
  // exchanges, never to begin one. REQUIRES: map.is_founded().
  Placement(const ClusterMap& map, size_t limit);

  // A node of this placement, in the order of numbers.
  struct Node {
    NodeNumber number{0};
    Location location;
    uint32_t weight = 1;
    bool takes = false;
    bool is_degraded = false;
    bool is_closed = false;

    [[nodiscard]] bool receives() const { return takes && !is_closed; }
  };

  [[nodiscard]] const std::vector<Node>& nodes() const { return nodes_; }

  [[nodiscard]] const std::vector<Load>& loads() const { return loads_; }

  // Copies that each partition should have.
  [[nodiscard]] uint8_t copies() const { return copies_; }

  // Indices into nodes(), ascending.
  [[nodiscard]] const std::vector<size_t>& holders(size_t partition) const {
    return holders_[partition];
  }

  [[nodiscard]] std::vector<NodeNumber> numbers(size_t partition) const;

  [[nodiscard]] bool is_changed(size_t partition) const {
    return fates_[partition] == Fate::changed;
  }

  // It has to change, but too few of those that are well could hold it.
  [[nodiscard]] bool is_blocked(size_t partition) const {
    return fates_[partition] == Fate::blocked;
  }

  // kNone: not one of nodes().
  [[nodiscard]] size_t index_of(NodeNumber number) const;

  [[nodiscard]] size_t count_changed() const { return changed_; }

  // Partitions that stand on fewer racks than they could.
  [[nodiscard]] uint32_t count_crowded() const;

  static constexpr size_t kNone = std::numeric_limits<size_t>::max();

 private:
  enum class Fate : uint8_t { kept, changed, blocked };

  struct Transfer {
    size_t from = 0;
    size_t to = 0;
  };

  // For each pair of nodes, the first partition not yet tried as the other half of a swap.
  using SwapCursors = std::map<std::pair<size_t, size_t>, size_t>;

  void take_nodes();
  void take_table();
  void follow_pins();
  void complete(size_t partition);
  void drop_surplus(size_t partition);
  void fill(size_t partition);
  void balance_loads();
  void spread_all();
  [[nodiscard]] bool spread_by_move(size_t partition);
  [[nodiscard]] bool spread_by_swap(size_t partition, SwapCursors& cursors);
  // The moves of one replica that would spread the partition better, whatever the loads are.
  [[nodiscard]] std::vector<Transfer> spreading_transfers(size_t partition) const;
  void move_replica(size_t partition, size_t from, size_t to);

  [[nodiscard]] bool is_full() const { return changed_ >= limit_; }

  // It stays as it is, whatever would be better.
  [[nodiscard]] bool is_fixed(size_t partition) const;
  void note_change(size_t partition);

  [[nodiscard]] bool holds(size_t partition, size_t node) const;
  void add(size_t partition, size_t node);
  void remove(size_t partition, size_t node);

  // Degraded nodes would gain a replica and have the majority. `from` may be kNone.
  [[nodiscard]] bool degrades(size_t partition, size_t from, size_t to) const;

  // After the move, degraded replicas would make each quorum need all the others. One of those may
  // be sick without a mark. A move from a degraded node to an unmarked one never strains.
  [[nodiscard]] bool strains(size_t partition, size_t from, size_t to) const;

  // How close `node` is to the partition's holders other than `without`, which may be kNone.
  [[nodiscard]] int crowding(size_t partition, size_t node, size_t without) const;
  [[nodiscard]] size_t count_racks(size_t partition) const;
  [[nodiscard]] bool is_crowded(size_t partition) const;

  // Positive if the partition is spread better when `to` takes the place of `from`.
  [[nodiscard]] int spread_gain(size_t partition, size_t from, size_t to) const;

  [[nodiscard]] uint64_t distance(size_t partition, size_t node) const;

  const ClusterMap& map_;
  const size_t limit_;
  const Ring ring_;
  const bool is_even_;        // spreads_replicas()
  bool has_domains_ = false;  // some placements are spread better than others
  const Pins pins_ = valid_pins(map_);
  uint8_t copies_ = 0;
  uint32_t racks_ = 0;
  std::vector<Node> nodes_;
  std::vector<Load> loads_;
  std::vector<std::vector<size_t>> holders_;
  std::vector<Fate> fates_;
  size_t changed_ = 0;
};

}  // namespace quoris::topology

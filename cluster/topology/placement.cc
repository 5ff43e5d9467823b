#include "cluster/topology/placement.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "base/planted.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/degraded.h"

namespace quoris::topology {

Placement::Placement(const ClusterMap& map, size_t limit)
    : map_(map), limit_(limit), ring_(Ring::of(map)), is_even_(spreads_replicas(map)) {
  take_nodes();
  take_table();
  follow_pins();
  for (size_t partition = 0; partition < holders_.size() && !is_full(); ++partition) {
    if (!is_fixed(partition)) complete(partition);
  }
  if (is_balancing_deferred(map)) return;
  balance_loads();
  spread_all();
}

std::vector<NodeNumber> Placement::numbers(size_t partition) const {
  std::vector<NodeNumber> numbers;
  numbers.reserve(holders_[partition].size());
  for (const size_t node : holders_[partition]) numbers.push_back(nodes_[node].number);
  return numbers;
}

size_t Placement::index_of(NodeNumber number) const {
  const auto at = std::ranges::lower_bound(nodes_, number, {}, &Node::number);
  if (at == nodes_.end() || at->number != number) return kNone;
  return static_cast<size_t>(at - nodes_.begin());
}

uint32_t Placement::count_crowded() const {
  uint32_t crowded = 0;
  for (size_t partition = 0; partition < holders_.size(); ++partition) {
    crowded += is_crowded(partition) ? 1 : 0;
  }
  return crowded;
}

void Placement::take_nodes() {
  const std::vector<Location> locations = member_locations(map_);
  std::set<uint32_t> racks;
  std::set<uint32_t> hosts;
  std::vector<ShareHolder> claims;
  for (const RingNode& node : ring_.nodes()) {
    const Member* const member = map_.find(node.number);
    const Location location = locations[static_cast<size_t>(member - map_.members.data())];
    racks.insert(location.rack);
    hosts.insert(location.host);
    nodes_.push_back({.number = node.number,
                      .location = location,
                      .weight = node.weight,
                      .takes = can_take_data(*member),
                      .is_degraded = is_degraded(map_, node.number),
                      .is_closed = is_closed(map_, node.number)});
    claims.push_back({.weight = node.weight, .rack = location.rack, .host = location.host});
  }
  racks_ = static_cast<uint32_t>(racks.size());
  has_domains_ = racks_ > 1 || (is_even_ && hosts.size() > 1 && hosts.size() < nodes_.size());
  copies_ = static_cast<uint8_t>(std::min<size_t>(map_.replication_wanted, nodes_.size()));
  const auto shares =
      replica_shares(claims, static_cast<uint32_t>(map_.partitions.size()), copies_, is_even_);
  for (size_t i = 0; i < nodes_.size(); ++i) {
    loads_.push_back({.items = 0,
                      .share = shares[i],
                      .bounds = bounds_of(shares[i], kReplicaSlack),
                      .takes = nodes_[i].receives()});
  }
}

void Placement::take_table() {
  holders_.resize(map_.partitions.size());
  fates_.resize(map_.partitions.size(), Fate::kept);
  for (size_t partition = 0; partition < holders_.size(); ++partition) {
    const std::vector<NodeNumber>& settled = map_.partitions[partition].settled();
    holders_[partition].reserve(settled.size() + 1);
    for (const NodeNumber number : settled) {
      const size_t node = index_of(number);
      if (node != kNone) add(partition, node);
    }
  }
}

// Each pin widens the bounds by one replica, so that no other partition moves to make up for it.
void Placement::follow_pins() {
  for (const auto& [index, replicas] : pins_) {
    const size_t partition = raw(index);
    const Partition& entry = map_.partitions[partition];
    const bool moves = !entry.is_moving() && entry.replicas != replicas && !is_full();
    for (size_t node = 0; node < nodes_.size(); ++node) {
      Bounds& bounds = loads_[node].bounds;
      if (contains(replicas, nodes_[node].number)) {
        ++bounds.high;
        if (moves && !holds(partition, node)) add(partition, node);
      } else {
        if (bounds.low > 0) --bounds.low;
        if (moves && holds(partition, node)) remove(partition, node);
      }
    }
    if (moves) note_change(partition);
  }
}

void Placement::complete(size_t partition) {
  drop_surplus(partition);
  fill(partition);
  if (numbers(partition) == map_.partitions[partition].replicas) return;
  const size_t fewest = std::min(copies_, map_.replication_in_force);
  const bool is_anybody_well = std::ranges::any_of(
      holders_[partition], [this](size_t holder) { return nodes_[holder].takes; });
  if (holders_[partition].size() < fewest || !is_anybody_well) {
    fates_[partition] = Fate::blocked;
  } else {
    note_change(partition);
  }
}

// Takes away no primary if that can be; else the most crowded one, then the most loaded.
void Placement::drop_surplus(size_t partition) {
  const size_t primary = index_of(map_.partitions[partition].primary.node);
  while (holders_[partition].size() > copies_) {
    size_t chosen = kNone;
    for (const size_t node : holders_[partition]) {
      if (node == primary) continue;
      const int here = crowding(partition, node, node);
      const int there = chosen == kNone ? -1 : crowding(partition, chosen, chosen);
      if (here > there || (here == there && is_less_loaded(loads_[chosen], loads_[node]))) {
        chosen = node;
      }
    }
    remove(partition, chosen != kNone ? chosen : primary);
  }
}

void Placement::fill(size_t partition) {
  const auto need_of = [this](size_t node) {
    const Load& load = loads_[node];
    if (load.items < load.bounds.low) return 0;
    if (load.items * kShareUnit < load.share) return 1;
    return load.items < load.bounds.high ? 2 : 3;
  };
  while (holders_[partition].size() < copies_) {
    size_t chosen = kNone;
    std::tuple<bool, bool, bool, int, int, uint64_t> chosen_rank;
    for (size_t node = 0; node < nodes_.size(); ++node) {
      if (!nodes_[node].takes || holds(partition, node)) continue;
      if (nodes_[node].is_closed && !must_move(map_, map_.partitions[partition])) continue;
      const int need = need_of(node);
      const bool is_full = need == 3;
      const std::tuple rank(nodes_[node].is_closed, degrades(partition, kNone, node), is_full,
                            crowding(partition, node, kNone), need, distance(partition, node));
      if (chosen != kNone && chosen_rank <= rank) continue;
      chosen = node;
      chosen_rank = rank;
    }
    if (chosen == kNone) return;
    add(partition, chosen);
  }
}

void Placement::balance_loads() {
  constexpr uint64_t kLast = uint64_t{1} << 63;
  bool keeps_racks = true;
  Exchange exchange;
  exchange.items = static_cast<uint32_t>(holders_.size());
  exchange.cost = [this, &keeps_racks](size_t from, size_t to,
                                       uint32_t partition) -> std::optional<uint64_t> {
    if (!nodes_[to].receives() || !holds(partition, from) || holds(partition, to) ||
        is_fixed(partition) || strains(partition, from, to)) {
      return std::nullopt;
    }
    const int gained = spread_gain(partition, from, to);
    if (keeps_racks && gained < 0) return std::nullopt;
    return (distance(partition, to) >> 1) | (gained > 0 ? 0 : kLast);
  };
  std::vector<Load> loads = loads_;
  exchange.move = [this](size_t from, size_t to, uint32_t partition) {
    move_replica(partition, from, to);
  };
  exchange.may_go_on = [this] { return !is_full(); };
  if (balance(loads, exchange) || !has_domains_ || is_full()) return;
  // The imbalance may end with the mark, so it is not worth a rack.
  if (std::ranges::any_of(nodes_, &Node::is_degraded) &&
      !QUORIS_PLANTED("topology: a degraded node costs a partition a rack")) {
    return;
  }
  keeps_racks = false;
  loads = loads_;
  balance(loads, exchange);
}

// Swaps move twice the data, so they are tried only when no single move helps any more.
void Placement::spread_all() {
  if (!has_domains_) return;
  const auto improve_each = [this](const auto& improve) {
    bool has_improved = false;
    for (size_t partition = 0; partition < holders_.size() && !is_full(); ++partition) {
      while (!is_fixed(partition) && improve(partition)) has_improved = true;
    }
    return has_improved;
  };
  for (bool goes_on = true; goes_on;) {
    SwapCursors cursors;
    goes_on = improve_each([this](size_t partition) { return spread_by_move(partition); }) ||
              (is_even_ &&
               improve_each([&](size_t partition) { return spread_by_swap(partition, cursors); }));
  }
}

// Moves a replica from the most loaded node that can spare it to the least loaded one.
bool Placement::spread_by_move(size_t partition) {
  std::optional<Transfer> best;
  for (const Transfer& one : spreading_transfers(partition)) {
    const Load& from = loads_[one.from];
    const Load& to = loads_[one.to];
    if (from.items <= from.bounds.low || to.items >= to.bounds.high) continue;
    if (!best || is_less_loaded(loads_[best->from], from) ||
        (best->from == one.from && is_less_loaded(to, loads_[best->to]))) {
      best = one;
    }
  }
  if (best) move_replica(partition, best->from, best->to);
  return best.has_value();
}

// Moves a replica, and one of another partition the opposite way, which leaves all loads unchanged.
bool Placement::spread_by_swap(size_t partition, SwapCursors& cursors) {
  if (QUORIS_PLANTED("topology: replicas are not swapped")) return false;
  for (const auto& [from, to] : spreading_transfers(partition)) {
    if (!nodes_[from].receives()) continue;
    for (size_t& other = cursors[{from, to}]; other < holders_.size(); ++other) {
      if (is_fixed(other) || !holds(other, to) || holds(other, from)) continue;
      if (spread_gain(other, to, from) < 0 || degrades(other, to, from)) continue;
      move_replica(partition, from, to);
      move_replica(other, to, from);
      return true;
    }
  }
  return false;
}

std::vector<Placement::Transfer> Placement::spreading_transfers(size_t partition) const {
  std::vector<Transfer> transfers;
  for (const size_t from : holders_[partition]) {
    const int present = crowding(partition, from, from);
    for (size_t to = 0; present > 0 && to < nodes_.size(); ++to) {
      if (!nodes_[to].receives() || holds(partition, to) || degrades(partition, from, to)) continue;
      if (crowding(partition, to, from) < present) transfers.push_back({.from = from, .to = to});
    }
  }
  return transfers;
}

void Placement::move_replica(size_t partition, size_t from, size_t to) {
  remove(partition, from);
  add(partition, to);
  note_change(partition);
}

bool Placement::degrades(size_t partition, size_t from, size_t to) const {
  if (!nodes_[to].is_degraded || (from != kNone && nodes_[from].is_degraded)) return false;
  const auto degraded = std::ranges::count_if(
      holders_[partition], [this](size_t node) { return nodes_[node].is_degraded; });
  return degraded + 1 > copies_ / 2 && !QUORIS_PLANTED("topology: degraded nodes get a majority");
}

bool Placement::strains(size_t partition, size_t from, size_t to) const {
  if (nodes_[from].is_degraded && !nodes_[to].is_degraded) return false;
  const auto staying = std::ranges::count_if(
      holders_[partition], [&](size_t node) { return node != from && nodes_[node].is_degraded; });
  const auto degraded = staying + (nodes_[to].is_degraded ? 1 : 0);
  return degraded > 0 && copies_ - degraded <= copies_ / 2 + 1 &&
         !QUORIS_PLANTED("topology: balancing pairs nodes with a degraded one");
}

bool Placement::is_fixed(size_t partition) const {
  return map_.partitions[partition].is_moving() || is_blocked(partition) ||
         pins_.contains(static_cast<PartitionIndex>(partition));
}

void Placement::note_change(size_t partition) {
  if (is_changed(partition)) return;
  fates_[partition] = Fate::changed;
  ++changed_;
}

bool Placement::holds(size_t partition, size_t node) const {
  return std::ranges::binary_search(holders_[partition], node);
}

void Placement::add(size_t partition, size_t node) {
  std::vector<size_t>& nodes = holders_[partition];
  nodes.insert(std::ranges::lower_bound(nodes, node), node);
  ++loads_[node].items;
}

void Placement::remove(size_t partition, size_t node) {
  std::vector<size_t>& nodes = holders_[partition];
  nodes.erase(std::ranges::lower_bound(nodes, node));
  --loads_[node].items;
}

int Placement::crowding(size_t partition, size_t node, size_t without) const {
  if (!has_domains_ || QUORIS_PLANTED("topology: replicas may share a rack")) return 0;
  int cost = 0;
  for (const size_t holder : holders_[partition]) {
    if (holder != without) cost += colocation_cost(nodes_[node].location, nodes_[holder].location);
  }
  // Without spread-replicas it only matters whether the rack has a replica already.
  return is_even_ ? cost : std::min(cost, 1);
}

size_t Placement::count_racks(size_t partition) const {
  size_t count = 0;
  const std::vector<size_t>& nodes = holders_[partition];
  for (size_t i = 0; i < nodes.size(); ++i) {
    const auto is_same = [&](size_t other) {
      return nodes_[other].location.rack == nodes_[nodes[i]].location.rack;
    };
    count +=
        std::none_of(nodes.begin(), nodes.begin() + static_cast<ptrdiff_t>(i), is_same) ? 1 : 0;
  }
  return count;
}

bool Placement::is_crowded(size_t partition) const {
  return count_racks(partition) < std::min<size_t>(racks_, holders_[partition].size());
}

int Placement::spread_gain(size_t partition, size_t from, size_t to) const {
  return crowding(partition, from, from) - crowding(partition, to, from);
}

uint64_t Placement::distance(size_t partition, size_t node) const {
  return ring_.distance(static_cast<PartitionIndex>(partition), node);
}

}  // namespace quoris::topology

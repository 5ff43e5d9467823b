#include "cluster/data/transactions/pin_keeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/partition.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/planner.h"

namespace quoris::data {

namespace {

// A node gets a pinned replica only if it then stays below the first share of its `maxmemory`. The
// move is cancelled if the node passes the second share meanwhile.
constexpr uint64_t kPinMemoryPercent = 80;
constexpr uint64_t kPinCancelPercent = 90;

// A pin gives way to a new one after this fraction of its time to live without a use.
constexpr uint64_t kPinIdleDivisor = 10;

uint64_t pin_ttl_us() {
  return QUORIS_LIMIT("data: pins expire soon", member::timing().pin_ttl_us, 1'000'000);
}

}  // namespace

bool has_local_replica(const Context& context, PartitionIndex partition) {
  const topology::Partition* const entry = context.entry(partition);
  return entry != nullptr && topology::contains(entry->replicas, context.self());
}

// --- transactions -------------------------------------------------------------------------------

void PinKeeper::request(PartitionIndex partition, uint64_t bytes) {
  PinRequest& asked = requests_[partition];
  asked.bytes = bytes;
  asked.asked_us = context_.now_us();
}

void PinKeeper::renew(PartitionIndex partition) {
  const auto used = used_us_.find(partition);
  if (used != used_us_.end()) used->second = context_.now_us();
}

bool PinKeeper::delays(Transaction& transaction) {
  ReplicaWait& wait = transaction.replica_wait;
  if (wait.partitions.empty()) return false;
  const uint64_t waited_us = context_.now_us() - wait.since_us;
  bool is_ready = context_.now_us() >= wait.retry_us;
  bool is_hopeless = waited_us > member::timing().pin_move_wait_us ||
                     QUORIS_PLANTED("pins: a transaction does not wait for the move");
  for (const auto& [partition, bytes] : wait.partitions) {
    request(partition, bytes);
    renew(partition);
    const Replica& replica = partitions_[raw(partition)]->replica();
    if (replica.is_in_sync() && replica.applies_changes()) continue;
    is_ready = false;
    if (topology::contains(context_.entry(partition)->settled(), context_.self())) continue;
    is_hopeless = is_hopeless || !requests_[partition].refusal.empty() ||
                  waited_us > member::timing().pin_start_wait_us;
  }
  if (!is_ready && !is_hopeless) return true;
  wait.partitions.clear();
  if (is_hopeless) {
    transaction.failure = member::TransactionFailure::too_large;
    transaction.needs = {};
  }
  return false;
}

// --- the map ------------------------------------------------------------------------------------

void PinKeeper::reset() {
  requests_.clear();
  used_us_.clear();
  kept_until_us_.clear();
}

void PinKeeper::tick() {
  const uint64_t now_us = context_.now_us();
  if (!context_.map().has(topology::kPinsSetting) && requests_.empty()) return used_us_.clear();
  if (now_us < next_proposal_us_) return;
  std::erase_if(requests_, [now_us](const auto& one) {
    return now_us > one.second.asked_us + member::timing().pin_memory_report_us;
  });
  topology::Pins pins = topology::valid_pins(context_.map());
  expire(pins);
  watch_moves(pins);
  for (auto& [partition, asked] : requests_) {
    std::string refusal = try_to_pin(partition, asked.bytes, pins);
    if (!refusal.empty() && refusal != asked.refusal) {
      QUORIS_REACHED("data: a pin is refused");
      context_.log(
          fmt::format("Partition {} cannot be pinned (moved to the node that runs cross-slot "
                      "transactions): {}. Those transactions must copy its large values over the "
                      "network, so they are slower and fail if the values exceed "
                      "transaction-size-limit or a quarter of this node's free memory. If they "
                      "fail, correct the cause or raise that limit",
                      raw(partition), refusal));
    }
    asked.refusal = std::move(refusal);
  }
  const topology::ReplaceSetting change{.name = std::string(topology::kPinsSetting),
                                        .seen = context_.map().copy_setting(topology::kPinsSetting),
                                        .value = topology::encode_pins(pins)};
  if (change.value == change.seen) return;
  context_.parts().propose_setting(change);
  next_proposal_us_ = now_us + member::timing().pin_retry_us;
}

void PinKeeper::expire(topology::Pins& pins) {
  const uint64_t now_us = context_.now_us();
  std::erase_if(used_us_, [&](const auto& used) { return !pins.contains(used.first); });
  std::erase_if(kept_until_us_, [&](const auto& kept) { return !pins.contains(kept.first); });
  if (topology::moves_under_way(context_.map()) > 0) {
    next_release_us_ = now_us + member::timing().pin_memory_report_us;
  }
  std::vector<PartitionIndex> expired;
  for (const auto& [partition, replicas] : pins) {
    uint64_t& used_us = used_us_.try_emplace(partition, now_us).first->second;
    if (context_.entry(partition)->is_moving()) used_us = now_us;
    if (now_us > used_us + pin_ttl_us()) expired.push_back(partition);
  }
  if (QUORIS_PLANTED("pins: a pin never expires")) return;
  for (const PartitionIndex partition : expired) {
    if (release(partition, pins) == Room::enough) QUORIS_REACHED("data: a pin expires");
  }
}

PinKeeper::Room PinKeeper::release(PartitionIndex partition, topology::Pins& pins) {
  const uint64_t now_us = context_.now_us();
  const auto kept = kept_until_us_.find(partition);
  if (kept != kept_until_us_.end() && now_us < kept->second) return Room::lacking;
  topology::Pins others = pins;
  others.erase(partition);
  const Room room = room_for_rebalancing(others);
  if (room == Room::enough) pins = std::move(others);
  if (room != Room::lacking) return room;
  if (kept == kept_until_us_.end()) {
    QUORIS_REACHED("data: a pin is kept for lack of memory");
    context_.log(fmt::format(
        "Partition {} stays pinned (kept on the nodes that run cross-slot transactions), because "
        "moving it back would take another node too close to its maxmemory. No data is lost, but "
        "data stays unevenly spread over the nodes. Raise maxmemory or add a node",
        raw(partition)));
  }
  kept_until_us_[partition] = now_us + member::timing().pin_memory_report_us;
  return room;
}

// The planner restores the balance with any partitions, not only with the one that was pinned.
PinKeeper::Room PinKeeper::room_for_rebalancing(const topology::Pins& pins) const {
  const auto may_have_limit = [this](const topology::Member& member) {
    const std::optional<NodeMemory> memory = context_.parts().memory_of(member.number);
    return topology::can_take_data(member) && (!memory || memory->limit != 0);
  };
  if (std::ranges::none_of(context_.map().members, may_have_limit) ||
      QUORIS_PLANTED("pins: an expiry ignores maxmemory")) {
    return Room::enough;
  }
  if (context_.now_us() < next_release_us_) return Room::unknown;
  std::map<NodeNumber, uint64_t> received;
  for (const auto& move : topology::make_plan(topology::with_pins(context_.map(), pins)).moves) {
    for (const NodeNumber node : move.replicas) {
      if (topology::contains(context_.entry(move.partition)->replicas, node)) continue;
      received[node] += estimated_bytes(move.partition, pins);
    }
  }
  for (const auto& [node, bytes] : received) {
    if (const Room room = room_at(node, bytes); room != Room::enough) return room;
  }
  return Room::enough;
}

// A partition without a local replica counts as large as the largest local one that has no pin.
uint64_t PinKeeper::estimated_bytes(PartitionIndex partition, const topology::Pins& pins) const {
  if (has_local_replica(context_, partition)) return context_.replica_store().memory(partition);
  uint64_t largest = 0;
  for (uint16_t i = 0; i < context_.partitions(); ++i) {
    if (pins.contains(PartitionIndex{i})) continue;
    largest = std::max<uint64_t>(largest, context_.replica_store().memory(PartitionIndex{i}));
  }
  return largest;
}

// Pinning a partition to its current replicas makes the planner cancel the move.
void PinKeeper::watch_moves(topology::Pins& pins) {
  for (auto& [partition, replicas] : pins) {
    const topology::Partition& entry = *context_.entry(partition);
    if (replicas == entry.replicas) continue;
    // A move that waits for a node that is down must not hold up all later pins.
    if (!partitions_[raw(partition)]->replica().is_in_sync() ||
        std::ranges::all_of(replicas, [this](NodeNumber node) {
          return topology::can_take_data(*context_.map().find(node));
        })) {
      memory_known_us_ = context_.now_us() + member::timing().pin_memory_report_us;
    }
    const auto is_filling_up = [&](NodeNumber node) {
      const std::optional<NodeMemory> memory = context_.parts().memory_of(node);
      return !topology::contains(entry.replicas, node) && memory && memory->limit != 0 &&
             memory->used > memory->limit / 100 * kPinCancelPercent;
    };
    if (std::ranges::none_of(replicas, is_filling_up)) continue;
    QUORIS_REACHED("data: the move of a pin is cancelled for lack of memory");
    replicas = entry.replicas;
  }
}

PinKeeper::Room PinKeeper::room_at(NodeNumber node, uint64_t bytes) const {
  const std::optional<NodeMemory> memory = context_.parts().memory_of(node);
  if (!memory) return Room::unknown;
  if (memory->limit == 0 || QUORIS_PLANTED("pins: maxmemory is ignored")) return Room::enough;
  if (memory->used + bytes > memory->limit / 100 * kPinMemoryPercent) return Room::lacking;
  return context_.now_us() < memory_known_us_ ? Room::unknown : Room::enough;
}

PinKeeper::Room PinKeeper::make_room(topology::Pins& pins) {
  if (pins.size() < QUORIS_LIMIT("data: only one pin", kPinsMax, 1)) return Room::enough;
  if (QUORIS_PLANTED("pins: their number has no limit")) return Room::enough;
  const auto last_use = [this](const auto& pin) { return used_us_.at(pin.first); };
  const auto oldest = std::ranges::min_element(pins, {}, last_use);
  if (context_.now_us() < last_use(*oldest) + pin_ttl_us() / kPinIdleDivisor) return Room::lacking;
  return release(oldest->first, pins);
}

std::string PinKeeper::try_to_pin(PartitionIndex partition, uint64_t bytes, topology::Pins& pins) {
  const topology::ClusterMap& map = context_.map();
  const NodeNumber self = context_.self();
  const topology::Partition& entry = *context_.entry(partition);
  if (partition == kSequencerPartition || topology::contains(entry.settled(), self)) return {};
  if (topology::are_moves_paused(map)) return "rebalancing is paused";
  if (pins.contains(partition) && topology::contains(pins.at(partition), self)) return {};
  // The other replicas of partition 0 are included because any may be the next sequencer.
  std::vector<NodeNumber> wanted;
  for (const NodeNumber node : context_.entry(kSequencerPartition)->settled()) {
    if (!topology::can_take_data(*map.find(node))) continue;
    const Room room =
        topology::contains(entry.replicas, node) ? Room::enough : room_at(node, bytes);
    if (room == Room::unknown) return {};
    if (room == Room::lacking && node == self) return "this node is too close to its maxmemory";
    if (room == Room::enough) wanted.insert(node == self ? wanted.begin() : wanted.end(), node);
  }
  if (wanted.empty() || wanted.front() != self) return {};  // the sequencer is about to change
  // There may be no choice until ordinary rebalancing has dealt with the partition.
  auto replicas = topology::choose_pinned_replicas(map, partition, wanted);
  if (!replicas) return {};
  const Room room = pins.contains(partition) ? Room::enough : make_room(pins);
  if (room != Room::enough) return room == Room::lacking ? "too many partitions are pinned" : "";
  QUORIS_REACHED("data: a partition is pinned");
  context_.log(fmt::format(
      "Partition {} is being moved to the nodes that run cross-slot transactions, so that those "
      "transactions need not copy its large values over the network. Those nodes will use more "
      "memory until the values are no longer used that way. No action is needed",
      raw(partition)));
  pins[partition] = std::move(*replicas);
  used_us_[partition] = context_.now_us();
  memory_known_us_ = context_.now_us() + member::timing().pin_memory_report_us;
  return {};
}

}  // namespace quoris::data

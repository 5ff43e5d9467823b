#include "sim/check/losses.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "cluster/topology/split.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

// A node has recorded that its start is fsynced this long after that fsync.
constexpr uint64_t kStartSyncedUs = 100'000;

// How often the checker looks whether the cluster has recovered from earlier crashes.
constexpr uint64_t kRecoveredLookUs = 100'000;

}  // namespace

std::optional<PartitionIndex> partition_taken_in_doubt(std::string_view line) {
  constexpr std::string_view kBegins = "Partition ";
  if (!line.starts_with(kBegins)) return std::nullopt;
  if (line.find("acknowledged writes may be lost") == std::string_view::npos) return std::nullopt;
  const std::string_view number = line.substr(kBegins.size(), line.find(':') - kBegins.size());
  return PartitionIndex{static_cast<uint16_t>(parse_int64(number).value_or(0))};
}

bool Losses::excuses(std::string_view key, std::optional<uint64_t> acknowledged_us) {
  const topology::ClusterMap* const map = newest_map(world());
  return map != nullptr && excuses(map->partition_of(final_slot_of(world(), key)), acknowledged_us);
}

bool Losses::excuses(PartitionIndex partition, std::optional<uint64_t> acknowledged_us,
                     Excuse reason) {
  // A reply that left before `until_us` may reach its client later.
  constexpr uint64_t kReplyLateUs = 5'000'000;
  const bool is_excused = std::ranges::any_of(of(partition), [&](const Loss& loss) {
    return !acknowledged_us ||
           (*acknowledged_us >= loss.since_us && *acknowledged_us <= loss.until_us + kReplyLateUs);
  });
  if (is_excused) count_excuse(reason);
  return is_excused;
}

bool Losses::excuses_period(PartitionIndex partition, uint64_t from_us, uint64_t to_us,
                            Excuse reason) {
  return std::ranges::any_of(of(partition), [&](const Loss& loss) {
    // The moment of the period that is closest to the loss.
    return excuses(partition, std::min(std::max(loss.at_us, from_us), to_us), reason);
  });
}

bool Losses::excuses_tear(PartitionIndex partition, uint64_t since_us) {
  const bool is_excused = std::ranges::any_of(of(partition), [since_us](const Loss& loss) {
    return loss.is_partial && loss.at_us >= since_us;
  });
  if (is_excused) count_excuse(Excuse::torn_transaction);
  return is_excused;
}

std::span<const Losses::Loss> Losses::of(PartitionIndex partition) const {
  const auto found = losses_.find(partition);
  return found == losses_.end() ? std::span<const Loss>() : found->second;
}

// A slow disk can delay the fsync of a start by seconds.
void Losses::watch_start(Machine& machine) {
  Host& host = hosts_[machine.index()];
  if (machine.control() != nullptr) host.node = machine.control()->number();
  Start& start = host.start;
  if (!start.log_end) return;
  const persistence::AppendLog* const log = machine.node()->storage().durability().log();
  if (log != nullptr && log->synced() < *start.log_end) return;
  start = {.until_us = world().now_us() + kStartSyncedUs};
}

// Crashes explain nothing once every replica is in sync again.
void Losses::on_turn(Machine& machine) {
  watch_start(machine);
  if (world().now_us() < next_look_us_ || !world().shares_data()) return;
  next_look_us_ = world().now_us() + kRecoveredLookUs;
  if (power_cuts_.empty() && incomplete_.empty() && doubts_.empty()) return;
  if (newest_map(world()) == nullptr || !copies_in_disorder(world()).empty()) return;
  power_cuts_.clear();
  incomplete_.clear();
  doubts_.clear();
  recovered_in_.clear();
  for (const topology::Partition& entry : newest_map(world())->partitions) {
    recovered_in_.push_back(entry.epoch);
  }
}

bool Losses::is_before_recovery(PartitionIndex partition, Epoch epoch) const {
  return raw(partition) < recovered_in_.size() && epoch < recovered_in_[raw(partition)];
}

void Losses::on_process(Machine& machine, ProcessEvent event) {
  const uint64_t now_us = world().now_us();
  Host& host = hosts_[machine.index()];
  Start& start = host.start;
  if (event == ProcessEvent::started) {
    start = {};
    // The last process may have failed to record its start, or to create its end mark.
    if (std::exchange(host.had_disk_fault, host.disk_faults > 0)) {
      doubts_.emplace(machine.index(), Excuse::loss_failing_disk);
    }
  }
  if (event == ProcessEvent::ready) {
    start.log_end = machine.node()->storage().durability().end_of_turn();
    const auto* const report = machine.node()->storage().durability().recovered();
    // A torn tail is no excuse after a kill, nor once `appendfsync always` is recorded.
    if (report != nullptr && report->log.torn_bytes > 0 &&
        machine.node()->storage().durability().directory()->identity().awaited !=
            persistence::Awaited::synced &&
        !machine.node()->storage().durability().directory()->is_same_boot()) {
      incomplete_.insert(machine.index());
    }
  }
  const bool is_crash = event == ProcessEvent::killed || event == ProcessEvent::power_cut;
  if (is_crash && now_us < start.until_us) doubts_[machine.index()] = Excuse::loss_broken_start;
  if (event != ProcessEvent::power_cut || options_.policy == server::AppendFsync::always) return;
  is_cut_at_rest_ = is_at_rest_;
  const bool is_everysec = options_.policy == server::AppendFsync::everysec;
  power_cuts_.push_back(
      {.at_us = now_us, .lost_since_us = is_everysec ? machine.served_since_us(kEverysecUs) : 0});
}

void Losses::on_fault(const FaultEvent& fault) {
  if (fault.kind == FaultKind::failing_writes || fault.kind == FaultKind::failing_syncs ||
      fault.kind == FaultKind::full_disk) {
    hosts_[fault.node].disk_faults += fault.begins ? 1 : -1;
    hosts_[fault.node].had_disk_fault = true;
  }
  if (fault.kind != FaultKind::wipe || !fault.begins) return;
  const control::Control* const control = world().machine(fault.node).control();
  if (control != nullptr) discarded_.insert(control->number());
}

// Returns why one of the replicas distrusts its log, unless at least half of them are intact.
std::optional<Excuse> Losses::doubt_about(PartitionIndex partition,
                                          std::span<const NodeNumber> replicas) {
  std::optional<Excuse> reason;
  size_t intact = 0;
  for (const auto& [index, host] : hosts_) {
    if (std::ranges::count(replicas, host.node) == 0) continue;
    Machine& machine = world().machine(index);
    if (const auto doubt = doubts_.find(index); doubt != doubts_.end()) {
      reason = doubt->second;
    } else if (!discarded_.contains(host.node) && !incomplete_.contains(index) &&
               replicator_of(machine) != nullptr &&
               partition_on(machine, partition).replica().state().is_complete()) {
      ++intact;
    }
  }
  return 2 * intact < replicas.size() ? reason : std::nullopt;
}

void Losses::on_node_log(Machine& machine, LogLevel /*level*/, std::string_view line) {
  if (has_damage_ && line.find("replica differs from the primary's") != std::string_view::npos) {
    incomplete_.insert(machine.index());
  }
  const std::optional<PartitionIndex> partition = partition_taken_in_doubt(line);
  if (!world().shares_data() || !partition) return;
  // A hidden process speaks of its own cluster, which has acknowledged nothing.
  if (machine.is_hidden()) return excuse(Excuse::loss_second_cluster);
  const topology::Partition& entry = machine.control()->map().partitions[raw(*partition)];
  const std::vector<NodeNumber>& replicas = entry.replicas;
  const auto discarded = static_cast<size_t>(std::ranges::count_if(
      replicas, [this](NodeNumber node) { return discarded_.contains(node); }));
  // A replica that drops damaged values holds no position until its resync ends.
  const auto gone = static_cast<size_t>(std::ranges::count_if(replicas, [&](NodeNumber node) {
    const Machine* const holder = machine_of(world(), node);
    return discarded_.contains(node) ||
           (has_damage_ && holder != nullptr && incomplete_.contains(holder->index()));
  }));
  if (discarded > 0 && gone > replicas.size() / 2) {
    const bool is_partial = line.find("a partial replica") != std::string_view::npos;
    excuse(Excuse::loss_discarded);
    return allow(*partition, entry.epoch, 0, is_partial);
  }
  if (!power_cuts_.empty()) {
    excuse(Excuse::loss_power_cut);
    return allow(*partition, entry.epoch,
                 std::ranges::min(power_cuts_, {}, &PowerCut::lost_since_us).lost_since_us);
  }
  if (const std::optional<Excuse> doubt = doubt_about(*partition, replicas)) return excuse(*doubt);
  if (is_before_recovery(*partition, entry.epoch)) return excuse(Excuse::loss_deposed);
  if (incomplete_.size() + discarded > replicas.size() / 2) return excuse(Excuse::loss_incomplete);
  complain(fmt::format("{} us: {} announces a loss that no fault explains: {}", world().now_us(),
                       machine.name(), line));
}

void Losses::allow(PartitionIndex partition, Epoch epoch, uint64_t since_us, bool is_partial) {
  if (is_at_rest_) return;
  ++allowed_;
  const uint64_t now_us = world().now_us();
  losses_[partition].push_back({.since_us = since_us,
                                .at_us = now_us,
                                .until_us = now_us,
                                .epoch = epoch,
                                .is_partial = is_partial});
  pass_on_to_future_partitions();
}

void Losses::note_reply(PartitionIndex partition, const topology::Partition& entry) {
  const auto found = losses_.find(partition);
  if (found == losses_.end() || !discarded_.contains(entry.primary.node)) return;
  for (Loss& loss : found->second) {
    if (entry.epoch < loss.epoch) loss.until_us = world().now_us();
  }
  pass_on_to_future_partitions();
}

void Losses::pass_on_to_future_partitions() {
  const topology::ClusterMap* const map = newest_map(world());
  if (map == nullptr || !topology::is_unsplit(*map)) return;
  for (uint16_t i = 1; i < world().options().partitions; ++i) {
    losses_[PartitionIndex{i}] = losses_[PartitionIndex{0}];
  }
}

}  // namespace quoris::sim

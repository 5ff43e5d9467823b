// Losses: the losses of acknowledged data that the docs allow, and a count of the excuses made.
//
// A loss is allowed only if it is announced, by a primary that takes over or by the REMOVE that
// gives up all replicas, and only if one of these explains it:
//  - Power cuts under `appendfsync everysec` (the last two seconds) or `no` (everything).
//  - The operator has discarded the data of replicas, by emptying a disk or by a forced REMOVE.
//    A primary that was removed while cut off answers until it notices. Those writes are lost too.
//    Beside a discarded replica, one that has dropped damaged values counts as discarded.
// An announcement that nothing explains is a complaint. A restart after a disk error, a crash
// during a start, torn logs and damaged values can leave a replica in doubt. A majority in doubt
// explains the announcement, but excuses no loss. The same holds for a deposed primary that ends
// its takeover after the cluster recovered.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "persistence/append_log.h"
#include "server/settings/settings.h"
#include "sim/observer.h"

namespace quoris::sim {

class Losses final : public Checker {
 public:
  struct Options {
    server::AppendFsync policy = server::AppendFsync::everysec;
  };

  // Writes that were acknowledged from `since_us` to `until_us` may be gone after `at_us`.
  struct Loss {
    uint64_t since_us = 0;
    uint64_t at_us = 0;
    uint64_t until_us = 0;  // the last later reply of a discarded primary, or else `at_us`
    Epoch epoch{0};         // the one that began with the loss
    // The partition continued from a partial replica, whose keys are of no single moment.
    bool is_partial = false;
  };

  // What a power cut may cost under everysec (docs/guarantees.md), and a little for timers.
  static constexpr uint64_t kEverysecUs = 2'000'000 + 20'000;

  Losses(World& world, const Options& options) : Checker(world), options_(options) {}

  [[nodiscard]] std::string_view name() const override { return "losses"; }

  // True if a write to `key` that was acknowledged at `acknowledged_us` may be lost by now. Without
  // that time: if any write to it may be. Counts an excuse, so ask only when something is wrong.
  [[nodiscard]] bool excuses(std::string_view key,
                             std::optional<uint64_t> acknowledged_us = std::nullopt);
  [[nodiscard]] bool excuses(PartitionIndex partition, std::optional<uint64_t> acknowledged_us,
                             Excuse reason = Excuse::lost_write);

  // The same for any write that was acknowledged in that period.
  [[nodiscard]] bool excuses_period(PartitionIndex partition, uint64_t from_us, uint64_t to_us,
                                    Excuse reason = Excuse::lost_write);

  // True if the partition has continued from a partial replica since then. Counts an excuse.
  [[nodiscard]] bool excuses_tear(PartitionIndex partition, uint64_t since_us);

  // The allowed losses of a partition so far, oldest first.
  [[nodiscard]] std::span<const Loss> of(PartitionIndex partition) const;

  // True if the operator has wiped the node, or removed it by force.
  [[nodiscard]] bool is_discarded(NodeNumber node) const { return discarded_.contains(node); }

  // Called when a partition has left replicas that were all discarded. REMOVE has announced that.
  void note_all_discarded(PartitionIndex partition, Epoch epoch) { allow(partition, epoch, 0); }

  // Called when the primary of `entry` sends a reply.
  void note_reply(PartitionIndex partition, const topology::Partition& entry);

  // Called when a scenario has damaged a value in memory. Replicas then drop the keys that differ.
  void note_damage() { has_damage_ = true; }

  // Counts an excuse that a checker has made by itself.
  void count_excuse(Excuse reason) {
    ++excuses_;
    excuse(reason);
  }

  [[nodiscard]] uint64_t excuses_made() const { return excuses_; }

  // Announcements that were explained and allowed a loss.
  [[nodiscard]] uint64_t allowed() const { return allowed_; }

  // Returns true after a power cut that can lose no client's write.
  [[nodiscard]] bool is_cut_at_rest() const { return is_cut_at_rest_; }

 private:
  void on_turn(Machine& machine) override;
  void on_process(Machine& machine, ProcessEvent event) override;
  void on_node_log(Machine& machine, LogLevel level, std::string_view line) override;
  void on_fault(const FaultEvent& fault) override;

  // Clients have finished, and all that they wrote is durable by now.
  void on_rest() override { is_at_rest_ = true; }

  void on_discarded(NodeNumber node) override { discarded_.insert(node); }

  void pass_on_to_future_partitions();
  void watch_start(Machine& machine);
  [[nodiscard]] std::optional<Excuse> doubt_about(PartitionIndex partition,
                                                  std::span<const NodeNumber> replicas);
  [[nodiscard]] bool is_before_recovery(PartitionIndex partition, Epoch epoch) const;
  void allow(PartitionIndex partition, Epoch epoch, uint64_t since_us, bool is_partial = false);

  struct PowerCut {
    uint64_t at_us = 0;
    uint64_t lost_since_us = 0;
  };

  struct Start {
    uint64_t until_us = ~uint64_t{0};  // a crash before then interrupts the start
    std::optional<persistence::LogPosition> log_end = {};  // while its fsync is awaited
  };

  struct Host {
    NodeNumber node{0};  // of its latest process
    Start start = {};
    int disk_faults = 0;          // those that have not ended
    bool had_disk_fault = false;  // during its latest process
  };

  Options options_;
  std::map<PartitionIndex, std::vector<Loss>> losses_;
  std::set<NodeNumber> discarded_;
  std::map<size_t, Host> hosts_;  // by machine
  // Since all replicas were last in sync and their logs fsynced.
  std::vector<PowerCut> power_cuts_;
  std::set<size_t> incomplete_;      // machines that have cut a torn log or dropped damaged keys
  std::map<size_t, Excuse> doubts_;  // by machine: why its start may have distrusted its log
  // By partition: its epoch when the cluster last recovered from the faults above.
  std::vector<Epoch> recovered_in_;
  bool has_damage_ = false;
  bool is_at_rest_ = false;
  bool is_cut_at_rest_ = false;
  uint64_t next_look_us_ = 0;
  uint64_t excuses_ = 0;
  uint64_t allowed_ = 0;
};

// The partition that a line of a node's log announces a possible loss of, if it does.
[[nodiscard]] std::optional<PartitionIndex> partition_taken_in_doubt(std::string_view line);

}  // namespace quoris::sim

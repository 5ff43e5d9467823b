// SplitProgress: takes this node through the phases of the split, and confirms each to the leader.
//
// It prepares the store, holds data commands until the node has forked, and then updates what the
// server has remembered about the only partition. cluster/data does the seal and the fork.
//
// Invariant: no data command starts in a turn that begins with different numbers of partitions in
// the store and in the map. docs/internals/rebalancing.md, "The split".
#pragma once

#include <cstdint>
#include <optional>

#include "base/key_layout.h"
#include "base/time_share.h"
#include "cluster/topology/split.h"
#include "server/runtime/split_gate.h"

namespace quoris::server {

class Connections;
class Exec;
class Runtime;
class SharedData;
class Storage;

class SplitProgress {
 public:
  SplitProgress(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec,
                SharedData& shared)
      : runtime_(runtime),
        storage_(storage),
        connections_(connections),
        exec_(exec),
        shared_(shared) {}

  void before_fork();
  // Called after the data path has got the map, and before the turn's commands.
  void begin_turn();
  // Called after the turn's requests have been answered.
  void end_turn();

 private:
  void follow_map();
  void check_key_groups(const topology::ClusterMap& map);
  void after_fork(uint64_t took_us);
  [[nodiscard]] SplitGate wanted_gate();
  [[nodiscard]] bool has_completed_phase() const;
  void schedule_preparation(uint64_t pause_us);
  void prepare(const TimeShare& share);
  [[nodiscard]] uint64_t now_us() const;

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  Exec& exec_;
  SharedData& shared_;
  LogIndex map_version_{0};
  topology::SplitState state_;  // as of that version
  KeyLayout planned_;           // likewise
  uint64_t phase_began_us_ = 0;
  std::optional<uint64_t> mismatch_began_us_;  // set while the store and the map disagree
  std::optional<uint64_t> fork_began_us_;      // set from before_fork() to begin_turn()
  bool is_preparation_scheduled_ = false;
  bool is_prepared_ = false;
};

}  // namespace quoris::server

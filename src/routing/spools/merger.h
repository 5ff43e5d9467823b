// SpoolMerger: the rounds in which the journal's owner merges all spools.
// docs/internals/journal.md.
//
// Invariants: one round runs at a time, within one epoch of partition 0. It begins only when the
// previous one is committed, because primaries trim behind the cursors that it sends.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/member/contract/stats.h"
#include "cluster/topology/cluster_map.h"
#include "store/spool/merge_state.h"

namespace quoris::server {

class Runtime;
class Storage;

class SpoolMerger final : private store::MergeTarget {
 public:
  SpoolMerger(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Called in each turn. The data path makes a turn at least every 100 ms, so it needs no timer.
  void run(uint64_t now_us);

  [[nodiscard]] bool has_work() const { return round_ && round_->open == 0; }

  // Begins the next round as soon as possible.
  void hurry() { due_us_ = pause_us_ = 0; }

  // REQUIRES: this node is the owner.
  [[nodiscard]] store::MergeState read_state();

 private:
  struct Round {
    uint64_t generation = 0;
    store::Version watermark = store::kNoVersion;
    store::MergeState state;
    std::vector<Epoch> epochs = {};  // in which each partition was asked
    std::vector<PartitionIndex> unanswered = {};
    std::vector<store::SpoolExtract> extracts = {};
    std::vector<topology::Primary> informed = {};  // have answered, and so have seen the watermark
    size_t informed_earlier = 0;                   // so many of them before the current pass
    size_t open = 0;
    unsigned passes = 0;
  };

  [[nodiscard]] bool may_merge();
  [[nodiscard]] bool is_committed();
  void begin_round(uint64_t now_us);
  void ask(Round& round, std::vector<PartitionIndex> partitions, size_t bytes_max);
  void on_extract(Round& round, PartitionIndex first, store::SpoolExtract extract);
  [[nodiscard]] bool has_informed_successor(const Round& round, PartitionIndex partition) const;
  // Returns false when the round is over.
  [[nodiscard]] bool advance(Round& round);
  void merge(Round& round);
  [[nodiscard]] store::SpoolRecords records();

  // --- store::MergeTarget
  void append(const store::TextUnit& unit) override;
  void interrupt(const store::SpoolGap& gap) override;
  [[nodiscard]] store::MergedCut position() override;
  void flush_text();

  Runtime& runtime_;
  Storage& storage_;
  std::optional<Round> round_;
  member::Position merged_;  // of partition 0, after the last round
  uint64_t due_us_ = 0;
  uint64_t pause_us_ = 0;
  // The partitions that had much text when they were last asked by themselves.
  std::set<PartitionIndex> busy_;
  // Consecutive units are joined, so that they need few mutations.
  store::TextUnit joined_;
  std::string joined_text_;
};

}  // namespace quoris::server

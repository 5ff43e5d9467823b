// SplitWatch: the background checks around a split.
//
// Before it, the primary measures its largest key group, if that might overfill a node. After it, a
// busy sequencer samples its transactions, and raises `sequencer-busy` with their prefixes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "cluster/topology/room_report.h"

namespace quoris::server {

struct NodeView;

class SplitWatch {
 public:
  explicit SplitWatch(NodeView& node) : node_(node) {}

  // Called `hz` times a second with the monotonic time.
  void tick(uint64_t now_ms);

  [[nodiscard]] std::optional<topology::LargestGroup> largest_group() const { return largest_; }

 private:
  void watch_groups(uint64_t now_ms);
  void watch_sequencer(uint64_t now_ms);

  NodeView& node_;
  uint64_t due_ms_ = 0;

  std::shared_ptr<void> census_;  // set while it runs
  uint64_t census_rules_ = 0;
  uint64_t census_due_ms_ = 0;
  std::optional<topology::LargestGroup> largest_;

  uint64_t counted_ms_ = 0;  // when the sequencer had run `transactions_`
  uint64_t transactions_ = 0;
  uint64_t transactions_per_second_ = 0;
};

}  // namespace quoris::server

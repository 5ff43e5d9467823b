// LocalStatus: the facts about this node that others cannot observe, such as its key count or that
// it is loading. The server reports them, and publish() spreads them as gossip's notes.
#pragma once

#include "cluster/control/peer_directory.h"
#include "cluster/control/timekeeper.h"
#include "cluster/topology/index_state.h"

namespace quoris::control {

// How many partitions that this node leads in that map version have a replica out of sync.
struct Behind {
  LogIndex map_version{0};
  uint32_t partitions = 0;
  bool has_majorities = false;  // all partitions that it leads serve, with a majority in sync
};

class LocalStatus {
 public:
  // These change all the time, so publish() samples them only every Options::keys_us.
  struct Counts {
    uint64_t keys = 0;
    Behind behind;
    membership::Redundancy redundancy;
  };

  LocalStatus(const Context& context, const Timekeeper& time) : context_(context), time_(time) {}

  [[nodiscard]] Counts& counts() { return counts_; }

  [[nodiscard]] const Counts& counts() const { return counts_; }

  // Nothing if the partitions were not counted since the map changed.
  [[nodiscard]] std::optional<uint32_t> count_of(const Behind& behind) const;

  // Sets or clears one of membership::Notes' flags. All return whether the value has changed.
  bool set_flag(uint32_t flag, bool is_set);
  [[nodiscard]] bool set_index_state(topology::IndexState state);
  [[nodiscard]] bool set_loading(bool is_loading);

  // This node is still loading data that the cluster shares, so it must not act on it yet.
  [[nodiscard]] bool must_load_first() const {
    return loading_since_us_.has_value() && context_.map.shares_data();
  }

  void publish(membership::Gossip& gossip, bool is_disk_failing);

 private:
  [[nodiscard]] uint32_t loading_flags() const;

  const Context& context_;
  const Timekeeper& time_;
  Counts counts_;
  Counts published_;
  uint64_t counts_due_us_ = 0;
  uint32_t flags_ = 0;
  std::optional<uint64_t> loading_since_us_;  // nothing: the data is loaded
};

}  // namespace quoris::control

// Forming: decides when a cluster begins to serve shared data. That is after the bootstrap of a new
// cluster (topology/formation.h), or once members with separate keys can merge them
// (topology/merge.h).
//
// A node with an empty directory and no seed cannot tell a first start from a lost disk. If its
// cluster exists, the members keep calling its address. So the node first listens for such a call,
// and exits if one comes. No member may be able to reach it, so it also waits until another node
// joins it, unless it has bootstrap-expect 1. A call that comes later puts it in quarantine,
// and so all nodes that have joined it.
#pragma once

#include "base/log_limiter.h"
#include "cluster/bus/bus.h"
#include "cluster/control/local_status.h"

namespace quoris::control {

class Forming {
 public:
  Forming(const Context& context, const PeerDirectory& peers, const LocalStatus& status,
          bool wants_shared_data)
      : context_(context), peers_(peers), status_(status), wants_shared_data_(wants_shared_data) {}

  void start_listening() { listened_at_us_ = context_.now_us(); }

  // Called periodically.
  void count_listening_time();

  // Returns true once an existing cluster has had time to call this node.
  [[nodiscard]] bool has_listened() const {
    return listened_us_ >= context_.options.bootstrap_wait_us;
  }

  // A member of another cluster has called this address and expected another node. An error means
  // that this node has to exit.
  [[nodiscard]] Status on_called_by_other_cluster(const bus::RefusalReport& report) const;

  // Returns true if this node has created its cluster alone from an empty directory, and another
  // cluster has a member at its address.
  [[nodiscard]] bool is_claim(const bus::RefusalReport& report) const;

  // The leader calls these to append the next step, if there is one, to its proposals.
  void add_merge(std::vector<topology::MapChange>& changes);
  void add_end_of_forming(std::vector<topology::MapChange>& changes, size_t voters);

 private:
  [[nodiscard]] bool may_be_second_cluster() const;

  const Context& context_;
  const PeerDirectory& peers_;
  const LocalStatus& status_;
  bool wants_shared_data_;
  uint64_t listened_us_ = 0;     // how long this process has run since start_listening()
  uint64_t listened_at_us_ = 0;  // when that was last counted
  LogLimiter awaited_;           // limits the notices about members that are waited for
};

}  // namespace quoris::control

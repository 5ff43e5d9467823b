// SecondCluster: notices that a recovered cluster and members of its former cluster both run.
//
// Both sides raise `second-cluster` for as long as former members call. A node that has served is
// never stopped, because recovering a copy beside a running cluster is legitimate.
#pragma once

#include <optional>
#include <string>

#include "cluster/bus/bus.h"
#include "cluster/control/peer_directory.h"

namespace quoris::control {

// Adds the map's id to its former ones, before a recovery replaces it.
[[nodiscard]] topology::SetSetting retire_cluster_id(const topology::ClusterMap& map);

[[nodiscard]] bool was_recovered(const topology::ClusterMap& map);

class SecondCluster {
 public:
  SecondCluster(const Context& context, PeerDirectory& peers) : context_(context), peers_(peers) {}

  // In the recovered cluster: returns the refusal for a member of a former one.
  [[nodiscard]] std::optional<bus::Notice> refuse_former_member(const bus::PeerFacts& peer);

  // In the former cluster: takes a trusted answer to this node's call. Returns true if the
  // recovered cluster runs in the place of a member that has not been removed.
  [[nodiscard]] bool on_refused(const bus::RefusalReport& report);

  // Clears the condition once the calls have ended.
  void expire();

 private:
  void note_contact(const std::string& detail);

  const Context& context_;
  PeerDirectory& peers_;
  uint64_t expires_us_ = 0;
};

}  // namespace quoris::control

// Quarantine: a node whose files can't be used waits until the cluster can do without them.
//
// It connects as a guest under a temporary identity, so it neither votes nor counts as alive. It
// changes no file until the leader and all primaries agree, in one round and on one map version.
// A node whose history has diverged only reports to them.
//
// The others may have no leader for want of this node's vote. If only its data files are damaged,
// and an intact replica answers, it then moves just those files aside, and stays the same member.
#pragma once

#include <map>
#include <optional>

#include "cluster/bus/bus.h"
#include "cluster/control/peer_directory.h"
#include "cluster/control/start_config.h"

namespace quoris::control {

class Quarantine {
 public:
  Quarantine(const Context& context, Self& self, bus::Links& links, PeerDirectory& peers)
      : context_(context), self_(self), links_(links), peers_(peers) {}

  // Reads what is left of the directory.
  [[nodiscard]] Status load(const StartConfig& config);

  [[nodiscard]] uint64_t due_us() const { return due_us_; }

  // Ends a round of queries and begins the next. If the node has given up its files instead,
  // returns why it has to restart.
  [[nodiscard]] std::optional<std::string> run();
  void on_answer(const bus::Sender& from, const RejoinAnswer& answer);
  // REQUIRES: a refusal by the peer has proved the secret.
  void on_refused(const bus::RefusalReport& report);

 private:
  [[nodiscard]] std::string cluster_obstacle() const;
  [[nodiscard]] Status commit();
  [[nodiscard]] bool is_vote_missed() const;
  void report(const std::string& obstacle);
  void add_contact(const HostPort& address);

  const Context& context_;
  Self& self_;
  bus::Links& links_;
  PeerDirectory& peers_;
  StartMode::Kind cause_ = StartMode::Kind::damaged;
  NodeFile stored_;
  bool has_moved_ = false;                          // from the address in its stored map
  std::optional<topology::ClusterMap> intact_map_;  // set if only the data files are damaged
  unsigned leaderless_rounds_ = 0;
  RejoinQuery query_;
  std::map<NodeNumber, RejoinAnswer> answers_;  // of this round
  LogLimiter logged_;
  uint64_t due_us_ = 0;
};

}  // namespace quoris::control

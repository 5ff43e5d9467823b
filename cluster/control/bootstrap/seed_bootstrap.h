// SeedBootstrap: lets nodes that all have the same seed list create exactly one cluster.
//
// The seed whose address sorts first bootstraps the cluster, in two rounds:
//  1. Every seed answers that it has no cluster, has the same list, and is not being contacted by
//     a member of an existing cluster.
//  2. Every seed durably promises to support no other node's bootstrap.
// A promise names a data directory, not an address. So a second cluster needs every seed to lose
// its disk, even if the first cluster was created an instant ago and no seed has joined it yet.
//
// JOIN runs at the same time (joining.h), so a node joins as soon as any seed has a cluster.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/log_limiter.h"
#include "cluster/bus/bus.h"
#include "cluster/control/peer_directory.h"

namespace quoris::control {

class SeedBootstrap {
 public:
  // A node that is not `is_enabled` only answers the queries of others.
  SeedBootstrap(const Context& context, Self& self, bus::Links& links, bool is_enabled)
      : context_(context), self_(self), links_(links), channel_(links), is_enabled_(is_enabled) {}

  [[nodiscard]] bool is_active() const { return is_enabled_ && self_.file.cluster_id.empty(); }

  // Queries the seeds, and logs what this node waits for. Returns this node's own seed address if
  // it has to bootstrap now. `has_listened`: an existing cluster has had time to contact this node.
  // Called periodically. REQUIRES: is_active().
  [[nodiscard]] std::optional<HostPort> run(bool has_listened);

  void on_admitted(const bus::PeerFacts& peer);
  void on_refused(const bus::RefusalReport& report);
  void on_link_down(bus::PeerId peer);
  void on_query(const bus::Sender& from, const SeedQuery& query);
  void on_answer(const bus::Sender& from, const SeedAnswer& answer);

 private:
  struct Seed {
    std::string identity{};  // of the node that last answered at this address
    bool has_refused = false;
    std::optional<SeedAnswer> answer{};
  };

  [[nodiscard]] std::vector<std::string> sorted_seeds() const;
  [[nodiscard]] SeedAnswer own_answer() const;
  // These return why no cluster can be created now, or an empty string.
  [[nodiscard]] std::string find_list_problem(const std::vector<std::string>& addresses) const;
  // REQUIRES: find_list_problem() has found none, so every seed has answered.
  [[nodiscard]] std::string find_objection(const std::string& address,
                                           const std::string& first) const;
  void send_queries(bool wants_promise);
  [[nodiscard]] bool promise(const std::string& identity);
  void log_once(LogLevel level, const std::string& line);

  const Context& context_;
  Self& self_;
  bus::Links& links_;
  bus::Channel<ControlMessages> channel_;
  bool is_enabled_;
  std::map<std::string, Seed> seeds_;  // by address
  std::string caller_;                 // a member of a cluster that expects another node here
  uint64_t caller_expires_us_ = 0;
  LogLimiter logged_;
};

}  // namespace quoris::control

// SiteCheckers: the checkers of consensus and replication, for a site that is a cluster.
//
// The run's own checkers watch the first site, unless the scenario owns the machines.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sim/check/commit_checker.h"
#include "sim/check/copies_checker.h"
#include "sim/check/lease_checker.h"
#include "sim/check/map_change_checker.h"
#include "sim/check/map_checker.h"
#include "sim/check/quarantine_checker.h"
#include "sim/check/raft_checker.h"
#include "sim/check/replication_checker.h"
#include "sim/check/tombstones_checker.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

class SiteCheckers final : private Observer {
 public:
  // REQUIRES: no process has started, and the first site's checkers are made first.
  SiteCheckers(const Scenario::Context& context, World& site);

  // Adds a checker that outlives the run.
  void add(Checker& checker);

  [[nodiscard]] Losses& losses() { return losses_; }

  [[nodiscard]] std::vector<std::string> complaints() const;

 private:
  void on_delivered(HostId from, HostId to, std::string_view bytes) override;

  World& site_;
  bool is_first_;
  data::Watcher* first_watcher_ = data::Watcher::installed;  // until the checkers below replace it
  Losses losses_;
  RaftChecker raft_{site_};
  MapChecker maps_{site_};
  MapChangeChecker map_changes_{site_};
  LeaseChecker leases_{site_, maps_};
  ReplicationChecker replication_{site_, losses_};
  CommitChecker commits_{site_, losses_, replication_};
  CopiesChecker copies_{site_};
  TombstonesChecker tombstones_{site_};
  QuarantineChecker quarantine_{site_};
  std::vector<Checker*> all_ = {&losses_,      &raft_,   &maps_,       &map_changes_, &leases_,
                                &replication_, &copies_, &tombstones_, &commits_,     &quarantine_};
};

}  // namespace quoris::sim

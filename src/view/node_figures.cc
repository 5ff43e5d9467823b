#include "view/node_figures.h"

#include <algorithm>
#include <vector>

#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "view/failures.h"
#include "view/move_watch.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

// Returns the statistics of the commands that the console polls. HTTP logs in with HELLO, and
// followers acknowledge with REPLCONF, which is no client's request either.
std::vector<const CommandStats*> polling_stats(Runtime& runtime) {
  std::vector<const CommandStats*> found;
  for (const char* const name :
       {"STATUS", "HOTKEYS", "EXPLAIN", "HELLO", "FT._LIST", "FT.INFO", "REPLCONF"}) {
    if (const command::Command* const command = runtime.commands().find_original(name))
      found.push_back(&runtime.stats().commands[command->index]);
  }
  return found;
}

}  // namespace

const std::string& shown_name(NodeView& node) {
  return node.runtime.cluster() == nullptr ? node.runtime.node_id()
                                           : node.runtime.cluster()->name();
}

bool hears_majority(NodeView& node) {
  const member::Member* const cluster = node.runtime.cluster();
  return cluster != nullptr && (cluster->has_lease() || cluster->is_held_back());
}

uint64_t client_requests(NodeView& node) {
  uint64_t requests = node.runtime.stats().commands_processed;
  for (const CommandStats* const polled : polling_stats(node.runtime)) requests -= polled->calls;
  return requests;
}

Histogram client_latency(NodeView& node) {
  Histogram all;
  const auto add = [&all](const std::unique_ptr<Histogram>& some) {
    if (some) all.add(*some);
  };
  if (node.runtime.cluster() == nullptr) {
    const std::vector<const CommandStats*> polled = polling_stats(node.runtime);
    for (const CommandStats& command : node.runtime.stats().commands) {
      if (command.latency && std::ranges::count(polled, &command) == 0) add(command.latency);
    }
    return all;
  }
  for (const LevelCounts::Ends& reads : node.runtime.stats().levels.reads) add(reads.latency);
  for (const LevelCounts::Ends& writes : node.runtime.stats().levels.writes) add(writes.latency);
  return all;
}

PlanStatus present_plan(NodeView& node, const ClusterView& view) {
  MoveWatch& watch = *node.moves;
  PlanStatus shown{.plan = watch.plan(),
                   .moves = watch.stats(),
                   .details = details_of_members(node, view),
                   .is_in_touch = node.runtime.cluster()->has_lease()};
  for (size_t i = 0; i < view.statuses.size(); ++i) {
    if (view.statuses[i].state != member::DisplayState::suspect) continue;
    shown.suspects.push_back(view.map().members[i].number);
  }
  shown.failures_tolerated = failures_tolerated(view, shown.details);
  shown.losses = domain_losses(view, shown.details);
  return shown;
}

LocalReplicaCounts local_replica_counts(NodeView& node) {
  SharedData& shared = *node.shared_data;
  const NodeNumber self = node.runtime.cluster()->number();
  LocalReplicaCounts replicas;
  for (uint16_t i = 0; i < shared.partitions(); ++i) {
    replicas.led += shared.is_led_here(DbIndex{i}) ? 1 : 0;
    const member::LocalReplica replica = shared.replication().replica(PartitionIndex{i});
    const bool is_held = topology::contains(replica.entry.replicas, self) ||
                         topology::contains(replica.entry.future, self);
    if (!is_held) continue;
    ++replicas.held;
    replicas.in_sync += replica.is_in_sync ? 1 : 0;
  }
  return replicas;
}

}  // namespace quoris::server

#include "cluster/control/bootstrap/forming.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/fault_point.h"
#include "base/join_strings.h"
#include "base/planted.h"
#include "cluster/control/leader/voters.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/merge.h"

namespace quoris::control {

namespace {

// A cluster of this many members needs no wait: that many nodes do not lose their disks at once.
constexpr size_t kMembersWithoutWait = 3;

constexpr NodeNumber kFirstMember{1};

}  // namespace

// A first member that brought keys has the right directory. After a crash the end of forming may be
// in the log and not yet in the map.
bool Forming::may_be_second_cluster() const {
  return topology::is_forming(peers_.known_map()) && !context_.map.is_merging() &&
         status_.counts().keys == 0;
}

// Time in which the process was frozen does not count: it could not answer calls.
void Forming::count_listening_time() {
  const uint64_t now = context_.now_us();
  listened_us_ +=
      std::min(now - std::exchange(listened_at_us_, now), context_.options.lease_renew_us);
}

void Forming::add_merge(std::vector<topology::MapChange>& changes) {
  if (!wants_shared_data_) return;
  const auto can_merge = [this](const topology::Member& member) {
    return is_serving(member) &&
           (peers_.has_met(member.number) || member.number == context_.self.number);
  };
  topology::MergeStep step = topology::next_merge_step(context_.map, can_merge);
  std::ranges::move(step.changes, std::back_inserter(changes));
  // While the keys are being merged, each node logs whom it waits for (src/routing).
  if (step.awaited.empty() || context_.map.shares_data()) return;
  std::vector<std::string_view> names;
  names.reserve(step.awaited.size());
  for (const NodeNumber node : step.awaited) names.push_back(context_.map.find(node)->name);
  const std::string line = fmt::format(
      "cluster: the upgrade from a build without replication is not finished: until all members "
      "are upgraded and running, each node serves only the keys that it stores itself, with no "
      "replicas (see \"Upgrade\" in docs/cluster.md). Still waiting for {}",
      join_strings(names, ", "));
  if (awaited_.may_log(line, context_.env.clock.monotonic_ns())) {
    context_.log.write(LogLevel::notice, "{}", line);
  }
}

void Forming::add_end_of_forming(std::vector<topology::MapChange>& changes, size_t voters) {
  // The decision has to be made on the map that the change is applied to.
  if (!changes.empty() || !topology::is_forming(context_.map)) return;
  const size_t expected = topology::expected_members(context_.map);
  const bool has_waited = has_listened() || !may_be_second_cluster() ||
                          QUORIS_PLANTED("control: a founder on an empty disk serves at once");
  if (topology::is_lone_founding(context_.map) && may_be_second_cluster() &&
      !QUORIS_PLANTED("control: a lone founder serves after its wait") &&
      !QUORIS_PLANTED("control: a founder on an empty disk serves at once")) {
    if (has_waited && awaited_.may_log("alone", context_.env.clock.monotonic_ns())) {
      context_.log.write(
          LogLevel::notice,
          "cluster: this node is empty and has no seeds, so it serves no data until another node "
          "joins it. For a cluster of one, set bootstrap-expect 1. If it has lost its data "
          "directory, start it with --seed and an empty one");
    }
    return;
  }
  const size_t needed = has_waited ? expected : std::max(expected, kMembersWithoutWait);
  if (needed == 1 || (voters >= std::min(voters_wanted(needed), voters_wanted(context_.map)) &&
                      topology::do_members_hold_replicas(context_.map, needed))) {
    changes.emplace_back(topology::end_forming());
  } else if (has_waited && awaited_.may_log("forming", context_.env.clock.monotonic_ns())) {
    context_.log.write(LogLevel::notice,
                       "cluster: waiting for {} nodes to join and receive their replicas before "
                       "serving data (bootstrap-expect); {} joined so far",
                       expected, context_.map.members.size());
  }
}

Status Forming::on_called_by_other_cluster(const bus::RefusalReport& report) const {
  if (context_.phase != Phase::member || context_.self.number != kFirstMember) return ok();
  // A larger cluster may have formed while this node was down.
  const bool is_in_doubt =
      peers_.known_map().members.size() < kMembersWithoutWait && may_be_second_cluster();
  if (!is_in_doubt && !QUORIS_PLANTED("control: a stranger stops a founder that has served")) {
    return ok();
  }
  QUORIS_REACHED("control: a founder on an empty disk is found by its cluster");
  return Error{
      Errc::invalid_argument,
      fmt::format("{} at {} belongs to a cluster that knows another node at this address: this "
                  "node has created a second cluster from an empty data directory, and has served "
                  "no data. To join the existing cluster, start it with --seed and an empty data "
                  "directory. To create a new one, use another address or cluster-name",
                  report.node.name, report.address)};
}

// A call that expects nobody is no claim: a recovered copy of this cluster makes such calls to its
// seeds. Nor is a call from this cluster, whose members may exchange their addresses.
bool Forming::is_claim(const bus::RefusalReport& report) const {
  const NodeFile& file = context_.self.file;
  if (!file.is_lone_founder || report.began_here || !report.by_peer) return false;
  const std::string_view expected = bus::expected_identity(report.notice);
  return !expected.empty() && expected != bus::kNobodysIdentity && !report.cluster_id.empty() &&
         report.cluster_id != file.cluster_id &&
         !QUORIS_PLANTED("control: a claimed founder goes on serving");
}

}  // namespace quoris::control

// Control: when a new cluster begins to serve data (topology/formation.h).
//
// A node with an empty directory and no seed cannot tell a first start from a lost disk. If its
// cluster exists, the members keep calling its address. So a founder first listens for such a call,
// and exits if one comes. bootstrap-expect covers the case that no member can reach it.
#include <fmt/format.h>

#include <algorithm>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/control/control.h"
#include "cluster/topology/formation.h"

namespace quoris::control {

namespace {

// A cluster of this many members needs no wait: that many nodes do not lose their disks at once.
constexpr size_t kMembersWithoutWait = 3;

constexpr NodeNumber kFounder{1};

}  // namespace

// A founder that brought keys along has the right directory. After a crash the end of forming may
// be in the log and not yet in the map.
bool Control::may_be_second_cluster() const {
  return topology::is_forming(peers_.known_map()) && !map_.is_merging() && keys_ == 0;
}

// Time in which the process was frozen does not count: it could not answer calls.
void Control::count_listening_time() {
  const uint64_t now = now_us();
  listened_us_ += std::min(now - std::exchange(listened_at_us_, now), options_.lease_renew_us);
}

bool Control::has_members_in_place(size_t count) const {
  return raft_->configuration().voters.size() >= voters_wanted(count) &&
         topology::do_members_hold_replicas(map_, count);
}

void Control::add_end_of_forming(std::vector<topology::MapChange>& changes) {
  // The decision has to be made on the map that the change is applied to.
  if (!changes.empty() || !topology::is_forming(map_)) return;
  const size_t expected = topology::expected_members(map_);
  const bool has_waited = listened_us_ >= options_.founder_wait_us || !may_be_second_cluster() ||
                          QUORIS_PLANTED("control: a founder on an empty disk serves at once");
  const size_t needed = has_waited ? expected : std::max(expected, kMembersWithoutWait);
  if (needed == 1 || has_members_in_place(needed)) {
    changes.emplace_back(topology::end_forming());
  } else if (has_waited && awaited_.may_log("forming", parts_.env.clock.monotonic_ns())) {
    parts_.log.write(LogLevel::notice,
                     "cluster: no data is served until {} members hold their replicas "
                     "(bootstrap-expect); {} joined so far",
                     expected, map_.members.size());
  }
}

// A member of another cluster has called this address, and expected another node.
void Control::on_called_by_other_cluster(const bus::RefusalReport& report) {
  if (phase_ != Phase::member || number_ != kFounder) return;
  // A larger cluster may have formed while this node was down.
  const bool is_in_doubt =
      peers_.known_map().members.size() < kMembersWithoutWait && may_be_second_cluster();
  if (!is_in_doubt && !QUORIS_PLANTED("control: a stranger stops a founder that has served")) {
    return;
  }
  QUORIS_REACHED("control: a founder on an empty disk is found by its cluster");
  fatal(fmt::format(
      "{} at {} belongs to a cluster that knows another node at this address: this node has "
      "founded a second cluster with an empty data directory, and has served no data. To join the "
      "existing cluster, start it with --seed and an empty data directory. To found a new one, "
      "use another address or cluster-name",
      report.node.name, report.address));
}

}  // namespace quoris::control

// The periods and limits of control, each with what either direction costs.
#pragma once

#include <cstddef>
#include <cstdint>

#include "cluster/bus/bus_options.h"
#include "cluster/control/health/health_options.h"
#include "cluster/membership/options.h"
#include "cluster/raft/raft.h"

namespace quoris::control {

struct Options {
  bus::BusOptions bus;
  raft::Options raft;  // `self` is filled in
  membership::Options gossip;
  HealthOptions health;

  // A holder asks whenever the leader's heartbeat has come, in the packet that answers it, and is
  // answered with the next one; if none comes it asks so often. A lease lasts no longer than the
  // leader's own (raft.h), a bit less than an election timeout: several heartbeats fit, for one may
  // be lost.
  uint64_t lease_renew_us = 200'000;

  // Two clocks agree if they differ by no more than that. The cluster time slews by up to so much,
  // and steps by more; a member whose time stays further off is stale. Smaller: clocks that NTP
  // would set right form no majority. Larger: a wrong clock moves the time further.
  int64_t clock_limit_us = 500'000;

  // The leader looks at what there is to do at least so often, on the clock's multiples of it (the
  // bus' ticks fall on the same ones); changes make it look at once.
  uint64_t leader_period_us = 50'000;

  // Where data is shared: a node that loads its data for longer than that after a start is stale,
  // and its partitions get another primary. Shorter: a quick restart costs them two more epochs,
  // there and back. Longer: they are served by nobody for so long.
  uint64_t quick_load_us = 500'000;

  // Where data is shared: how many partitions move at once in the whole cluster; all of them while
  // there are no keys. A node walks through four at a time with each other one (cluster/data), so
  // that more cost neither its time nor memory; but what moves waits for two commits of Raft, two
  // takeovers and its turn. With 64 the walks hardly ever wait for those: 512 small partitions are
  // through after eight rounds, not 32 as with 16. Fewer: less is begun in vain when a newcomer
  // fails, and fewer takeovers fall together.
  size_t moves_at_once = 64;
  // Between two plans of such moves. Each new map holds up what nodes tell each other until it is
  // with all of them: so fewer of them come. Longer: data moves later.
  uint64_t between_plans_us = 250'000;

  // How many keys a node holds is told to the others so often at most, for every hundred members:
  // where all change all the time it is the larger part of what gossip carries.
  uint64_t keys_us = 1'000'000;

  // A forwarded proposal without an answer is sent again, to whoever leads then.
  uint64_t proposal_retry_us = 250'000;
  // A forwarded proposal is given up after so long.
  uint64_t proposal_timeout_us = 10'000'000;
  size_t proposals_max = 1'000;

  // How long a founder with an empty directory listens for an existing cluster before it serves
  // data. Members call a missing node at least every 2 s (bus_options.h). Shorter: a founder that
  // lost its disk may answer as if the cluster were empty. Longer: a new cluster serves later.
  uint64_t bootstrap_wait_us = 2'500'000;

  // The numbers of former members are retired when fewer than this are free. Lower: a member that
  // is down can block joins sooner. Higher: a cluster loses the option of a downgrade sooner.
  size_t free_numbers_min = 256;

  // A newcomer asks again.
  uint64_t join_retry_us = 200'000;
  // The same after a refusal that only people can do something about.
  uint64_t join_refused_us = 2'000'000;

  // A voter that is down for so long gives its place to a learner. Shorter: a majority of those
  // that are there sooner. Longer: no entries for a node that only starts anew.
  uint64_t voter_away_us = 10'000'000;

  // The leader has not heard a member for so long that gossip takes for alive, by way of others:
  // another voter is to lead. Shorter than a suspicion takes: who dies costs the leader its place.
  // Longer: a node that has lost its link with the leader refuses its clients meanwhile.
  uint64_t link_away_us = 1'000'000;
  // For that it has led for so long. Shorter: where no voter reaches all, leaders change often.
  uint64_t lead_min_us = 5'000'000;

  // A node notes on its disk that a change of the map is committed, at the latest so long after it:
  // a restart without a majority shows it then. Shorter: less is missing then. Longer: many changes
  // in a row cost fewer writes.
  uint64_t note_commit_us = 1'000'000;

  // The log is made short when it has outgrown that, and the map by so many times.
  uint64_t log_bytes_min = uint64_t{1} << 20;
  uint64_t log_times_map = 4;
};

}  // namespace quoris::control

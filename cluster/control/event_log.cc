#include "cluster/control/event_log.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/units.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/split_policy.h"

namespace quoris::control {

using topology::Member;

namespace {

// A cluster of two with a joining member does not count, because more nodes may be about to join.
bool is_pair(const topology::ClusterMap& map) {
  return map.members.size() == 2 && std::ranges::none_of(map.members, [](const Member& member) {
           return member.state == topology::MemberState::joining;
         });
}

// The reason is taken from what gossip says now.
std::string why_stale(const Member& member, const membership::Gossip& gossip,
                      const Timekeeper& time) {
  constexpr const char* kUnknownCause = ": it is up but cannot be a primary for now; check its log";
  if (member.state != topology::MemberState::stale) return {};
  const membership::Member* seen = gossip.find(member.number);
  if (seen == nullptr) return kUnknownCause;
  if ((seen->notes.flags & membership::Notes::kDiskFailing) != 0) {
    return ": its disk is failing. A STALE node is up but cannot be a primary; check its disk and "
           "free space";
  }
  if ((seen->notes.flags & membership::Notes::kLoading) != 0) {
    return ": it is loading its data. A STALE node is up but cannot be a primary; no action is "
           "needed";
  }
  int64_t offset_us = seen->notes.clock_offset_us;
  if ((seen->notes.flags & membership::Notes::kClockKnown) == 0) {
    const auto clock = gossip.clock(member.number, time.moment());
    if (!clock) return kUnknownCause;
    offset_us = time.against_cluster_time(clock->offset_us);
  }
  // The cause may have ended before this node applied the entry.
  if (offset_us / 1000 == 0) return kUnknownCause;
  return fmt::format(
      ": its clock is off by {} ms. A STALE node is up but cannot be a primary; check its time "
      "synchronization (NTP)",
      offset_us / 1000);
}

// A node that has just started may have no measurement of its own.
std::string why_degraded(topology::Degradation reason,
                         const std::optional<HealthJudge::Slowness>& slowness) {
  if (reason == topology::Degradation::flapping) return "it has failed repeatedly; check its log";
  if (reason != topology::Degradation::slow) {
    return "replication data or cluster map updates do not reach it; check firewalls and the MTU";
  }
  if (!slowness) return "it responds much more slowly than the other nodes";
  if (slowness->is_bottleneck) {
    return "it takes large values much more slowly than the other replicas; check its network "
           "bandwidth and disk";
  }
  const uint64_t usual_ms = slowness->usual_us / kUsPerMs;
  return fmt::format("{} take {} ms, against {} for the other nodes; check its {}",
                     slowness->is_disk ? "its fsyncs" : "round trips to it",
                     slowness->latency_us / kUsPerMs,
                     usual_ms == 0 ? "less than 1 ms" : fmt::format("{} ms", usual_ms),
                     slowness->is_disk ? "disk" : "CPU and network");
}

std::string_view departure_clause(const topology::ClusterMap& map, const Member& member) {
  if (is_vacated(map, member))
    return ", and is vacated: other nodes take its replicas and its vote";
  return member.departs ? ", and will be removed once its data has moved" : "";
}

}  // namespace

std::string name_for_log(const topology::ClusterMap& map, NodeNumber node) {
  const Member* member = map.find(node);
  return member == nullptr ? fmt::format("node {}", raw(node)) : member->name;
}

void log_member_changes(const Context& context, const topology::ClusterMap& before,
                        const membership::Gossip& gossip, const Timekeeper& time) {
  for (const Member& member : context.map.members) {
    const Member* old = before.find(member.number);
    if (old != nullptr && old->state == member.state && old->departs == member.departs) continue;
    context.log.write(LogLevel::notice, "cluster: {} (node {}) is {}{}{}", member.name,
                      raw(member.number), topology::state_name(member.state),
                      departure_clause(context.map, member), why_stale(member, gossip, time));
  }
  for (const Member& old : before.members) {
    if (context.map.find(old.number) != nullptr) continue;
    context.log.write(LogLevel::notice, "cluster: {} (node {}) is no longer a member", old.name,
                      raw(old.number));
  }
  if (!is_pair(before)) warn_if_two_members(context);
}

void log_degraded_members(const Context& context, const topology::ClusterMap& before,
                          const HealthJudge& judge) {
  for (const Member& member : context.map.members) {
    const topology::Degradation reason = topology::degradation_of(context.map, member.number);
    if (reason == topology::degradation_of(before, member.number)) continue;
    if (reason == topology::Degradation::none) {
      context.log.write(LogLevel::notice, "cluster: {} (node {}) is no longer degraded",
                        member.name, raw(member.number));
    } else {
      context.log.write(LogLevel::warning,
                        "cluster: {} (node {}) is degraded ({}): {}. Other nodes take over as "
                        "primaries until it recovers",
                        member.name, raw(member.number), topology::name_of(reason),
                        why_degraded(reason, judge.slowness_of(member.number)));
    }
  }
}

void warn_if_two_members(const Context& context) {
  if (!is_pair(context.map)) return;
  context.log.write(LogLevel::warning,
                    "cluster: with only two nodes, the cluster is unavailable while either one is "
                    "down; add a third node to tolerate a failure");
}

void log_leader(const Context& context, NodeNumber leader, Term term) {
  if (leader == raft::kNobody) {
    context.log.write(
        LogLevel::notice,
        "cluster: there is no Raft leader (term {}); if an election does not follow within "
        "seconds, check that a majority of the nodes is up",
        raw(term));
  } else {
    context.log.write(
        LogLevel::notice, "cluster: {} is the Raft leader (term {})",
        leader == context.self.number ? "this node" : name_for_log(context.map, leader), raw(term));
  }
}

void log_gossip_event(const Context& context, const membership::Event& event) {
  using membership::EventKind;
  // Restarts, of this node or of a peer, cause a few. Each refutation raises the incarnation.
  constexpr Incarnation kRoutineSuspicions{3};
  const std::string name = name_for_log(context.map, event.member);
  switch (event.kind) {
    case EventKind::seems_down:
      context.log.write(
          LogLevel::notice,
          "gossip: {} seems to be down: it does not answer probes. Check that node and its network",
          name);
      break;
    case EventKind::accused:
      context.log.write(
          event.incarnation > kRoutineSuspicions ? LogLevel::notice : LogLevel::verbose,
          "gossip: another node has missed this node's answers, so this node is announcing "
          "that it is alive. If this repeats, check this node's load and network");
      break;
    case EventKind::suspected:
      context.log.topic(LogTopic::gossip, "gossip: {} is suspected of being down by node {}", name,
                        raw(event.told_by));
      break;
    case EventKind::refuted:
      context.log.topic(
          LogTopic::gossip,
          "gossip: {} was suspected of being down, but has announced that it is alive", name);
      break;
    case EventKind::back:
      context.log.write(LogLevel::notice, "gossip: {} is reachable again", name);
      break;
    case EventKind::joined:
      context.log.topic(LogTopic::gossip, "gossip: discovered the member {}", name);
      break;
    case EventKind::superseded:
    case EventKind::notes_changed:
      break;
  }
}

void log_split(const Context& context, const topology::ClusterMap& before) {
  for (const topology::SplitEvent& event : topology::split_events(before, context.map)) {
    context.log.write(event.is_failure ? LogLevel::warning : LogLevel::notice, "cluster: {}",
                      event.text);
  }
}

}  // namespace quoris::control

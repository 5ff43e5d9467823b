#include "switchover/switchover_attempt.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/split.h"
#include "routing/spools/cuts.h"
#include "sites/followers/followers.h"
#include "sites/journal/journal_client.h"
#include "switchover/failover.h"
#include "switchover/parts.h"
#include "switchover/switchover_setting.h"
#include "view/barrier.h"
#include "view/members.h"

namespace quoris::server {

namespace {

constexpr uint64_t kSwitchoverPollUs = 4'000;
// Probes of a lagging target are a tenth of the elapsed time apart, but at most this long.
constexpr uint64_t kTargetProbeGapMaxMs = 1'000;

}  // namespace

std::string switchover_obstacle(SwitchoverParts& node, bool is_forced) {
  if (!node.runtime.values().replica_read_only) {
    return "replica-read-only is off, so both sites would take writes";
  }
  const member::Member* const cluster = node.runtime.cluster();
  if (cluster == nullptr) return {};
  if (topology::is_splitting(cluster->map())) return "the cluster is splitting";
  if (is_forced) return {};
  const std::vector<NodeNumber> serving = missing_members(node, {});
  for (const topology::Member& member : cluster->map().members) {
    if (std::ranges::find(serving, member.number) != serving.end()) continue;
    return fmt::format(
        "{} is down or loading, and may hold hinted writes. Wait for it, remove it, or use FORCE",
        member.name);
  }
  return {};
}

SwitchoverAttempt::SwitchoverAttempt(SwitchoverParts& node, const FailoverRequest& request,
                                     Begun begun)
    : node_(node),
      timeout_ms_(request.timeout_ms),
      is_forced_(request.is_forced),
      number_(node.runtime.env().rng.below(UINT64_MAX)),
      began_ns_(node.runtime.env().clock.monotonic_ns()) {
  for (const HostPort& address : request.targets) targets_.push_back({.address = address});
  enter(Switchover::pausing, Stage::pausing, std::move(begun));
  schedule();
}

uint64_t SwitchoverAttempt::elapsed_ms() const {
  return (node_.runtime.env().clock.monotonic_ns() - began_ns_) / kNsPerMs;
}

bool SwitchoverAttempt::is_overdue() const {
  return timeout_ms_ > 0 && elapsed_ms() >= timeout_ms_;
}

void SwitchoverAttempt::schedule() {
  static_cast<void>(node_.runtime.env().timers.schedule(kSwitchoverPollUs, [self = self_.ref()] {
    SwitchoverAttempt* const attempt = self.get();
    if (attempt == nullptr) return;
    if (!attempt->outcome_ && attempt->stage_ != Stage::demoting) attempt->check();
    if (!attempt->outcome_) attempt->advance();
    if (!attempt->outcome_) return attempt->schedule();
    attempt->node_.failover->end_attempt(*attempt->outcome_);
  }));
}

void SwitchoverAttempt::check() {
  std::string problem;
  std::vector<Target> usable;
  for (Target& target : targets_) {
    problem = probe(target);
    if (problem.empty()) problem = objection_to(target).value_or("");
    if (problem.empty()) usable.push_back(std::move(target));
  }
  targets_ = std::move(usable);
  if (!targets_.empty()) problem = switchover_obstacle(node_, is_forced_);
  if (is_overdue() && !is_forced_) problem = "no replica caught up before the timeout";
  if (is_in_map_) {
    const auto setting = switchover_in(node_.runtime.cluster()->map());
    if (!setting || setting->attempt != number_) {
      problem = abort_reason_in(node_.runtime.cluster()->map());
      if (problem.empty()) problem = "a command or another node has ended it";
    }
  }
  if (!problem.empty()) outcome_ = std::move(problem);
}

// The runtime's phase changes in the turn in which the data path enters the same map, so the
// requests that follow carry that map to the primaries.
void SwitchoverAttempt::advance() {
  const Switchover phase = node_.runtime.switchover();
  if (stage_ == Stage::pausing && phase == Switchover::pausing) return drain();
  if (stage_ == Stage::drained) return enter(Switchover::sealed, Stage::sealing);
  if (stage_ == Stage::sealing && phase == Switchover::sealed) return read_end();
  if (stage_ != Stage::catching_up) return;
  for (Target& target : targets_) {
    if (objection_to(target) != std::string()) continue;
    if (has_caught_up(target) || (is_forced_ && is_overdue())) return demote(target);
  }
}

void SwitchoverAttempt::enter(Switchover phase, Stage next, Begun done) {
  member::Member* const cluster = node_.runtime.cluster();
  if (cluster == nullptr) {
    stage_ = next;
    return node_.runtime.set_switchover(phase);
  }
  stage_ = Stage::awaiting;
  cluster->propose(
      set_switchover(cluster->map(),
                     {.attempt = number_, .phase = phase, .node = cluster->number()}),
      [self = self_.ref(), next, done = std::move(done)](const member::ProposalResult& result) {
        const bool is_applied = result.kind == member::ProposalResult::Kind::applied;
        const std::string error = is_applied ? "" : "the map was not changed: " + result.message;
        if (done) done(error);
        SwitchoverAttempt* const attempt = self.get();
        if (attempt == nullptr) return;
        if (next == Stage::sealing && result.kind == member::ProposalResult::Kind::refused &&
            result.why == topology::Refusal::late) {
          // An abort came first. check() reports its reason once this node has that map.
          attempt->stage_ = Stage::drained;
          return;
        }
        attempt->stage_ = next;
        attempt->is_in_map_ = true;
        if (!is_applied) attempt->outcome_ = error;
      });
}

void SwitchoverAttempt::drain() {
  stage_ = node_.runtime.cluster() == nullptr ? Stage::drained : Stage::awaiting;
  if (stage_ == Stage::drained) return;
  const auto is_obsolete = [self = self_.ref()] {
    return self.get() == nullptr || self.get()->is_overdue();
  };
  const auto done = [self = self_.ref()](const std::string& problem) {
    SwitchoverAttempt* const attempt = self.get();
    if (attempt == nullptr) return;
    attempt->stage_ = problem.empty() ? Stage::drained : Stage::pausing;
    if (!problem.empty() && attempt->timeout_ms_ == 0) {
      attempt->outcome_ = "writes are paused, but " + problem;
    }
  };
  await_barrier(node_, {.drains_writes = true, .is_obsolete = is_obsolete, .done = done});
}

void SwitchoverAttempt::read_end() {
  stage_ = Stage::awaiting;
  const auto note = [self = self_.ref()](const std::string& id, uint64_t end) {
    SwitchoverAttempt* const attempt = self.get();
    if (attempt == nullptr) return;
    attempt->id_ = id;
    attempt->end_ = end;
    attempt->stage_ = Stage::catching_up;
    if (id.empty()) attempt->outcome_ = "the replication stream is unavailable";
  };
  if (node_.runtime.cluster() != nullptr && node_.runtime.partitions() > 1) {
    return take_cut(node_.runtime, std::nullopt, [note](const Result<Cut>& cut) {
      return cut ? note(cut->id, cut->offset) : note({}, 0);
    });
  }
  node_.journal.submit(
      {}, [note](JournalAnswer&& answer) { note(answer.status.header.id, answer.status.end); });
}

std::string SwitchoverAttempt::probe(Target& target) {
  if (target.state && target.state->is_quoris) return {};
  if (!target.probe && elapsed_ms() >= target.next_probe_ms) {
    target.probe = std::make_unique<PeerProbe>(node_.runtime, target.address, !target.state);
  }
  const std::optional<PeerState> state = target.probe ? target.probe->state() : std::nullopt;
  if (!state) return {};
  target.probe.reset();
  target.next_probe_ms = elapsed_ms() + std::min(elapsed_ms() / 10, kTargetProbeGapMaxMs);
  const std::string address = format_host_port(target.address);
  if (!state->refusal.empty()) {
    constexpr size_t kShown = 200;
    return fmt::format("{} would not take over: {}", address,
                       quote_for_display(state->refusal.substr(0, kShown)));
  }
  if (state->contact == PeerState::Contact::unreachable) return address + " is unreachable";
  if (state->contact == PeerState::Contact::answered) target.state = state;
  return {};
}

std::optional<std::string> SwitchoverAttempt::objection_to(Target& target) {
  if (is_forced_ || (target.state && target.state->is_quoris)) return "";
  if (stage_ != Stage::catching_up || !target.state) return std::nullopt;
  if (!target.check) target.check = std::make_unique<TargetCheck>(node_, target.address);
  return target.check->result();
}

// Redis acknowledges once a second, so its INFO tells first. Quoris acknowledges at once,
// and unlike its INFO only what survives a crash.
bool SwitchoverAttempt::has_caught_up(const Target& target) const {
  if (!target.state) return false;
  if (!target.state->is_quoris && target.state->id == id_ && target.state->applied_offset == end_)
    return true;
  return std::ranges::any_of(node_.followers->list(), [&](const FollowerStatus& follower) {
    return follower.host == target.address.host && follower.port == target.address.port &&
           follower.acknowledged == end_;
  });
}

void SwitchoverAttempt::demote(const Target& target) {
  SourceSetting source{.address = target.address};
  source.handover_id = id_;
  source.is_handover_forced = !has_caught_up(target);
  source.was_demoted = true;
  if (target.state) source.other_addresses = target.state->other_nodes;
  node_.runtime.log().write(LogLevel::notice,
                            "FAILOVER: handing over to {}, which has {} offset {}",
                            format_host_port(target.address),
                            source.is_handover_forced ? "NOT confirmed" : "reached", end_);
  stage_ = Stage::demoting;
  member::Member* const cluster = node_.runtime.cluster();
  if (cluster == nullptr) {
    const Status demoted = node_.failover->set_role(source);
    outcome_ = demoted ? "" : demoted.error().message;
    return;
  }
  source.home = cluster->number();
  cluster->propose(claim_link(cluster->map(), source, cluster->number(), cluster->boot()),
                   [self = self_.ref()](const member::ProposalResult& result) {
                     SwitchoverAttempt* const attempt = self.get();
                     if (attempt == nullptr) return;
                     attempt->stage_ = Stage::catching_up;
                     if (result.kind == member::ProposalResult::Kind::applied)
                       attempt->outcome_ = "";
                   });
}

}  // namespace quoris::server

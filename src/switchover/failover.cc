#include "switchover/failover.h"

#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/member/member.h"
#include "server/stats/info_writer.h"
#include "sites/journal/journal_client.h"
#include "sites/replicaof/replicaof.h"
#include "switchover/parts.h"
#include "switchover/switchover_setting.h"

namespace quoris::server {

Failover::Failover(SwitchoverParts& node) : node_(node), role_file_(node.runtime, node.storage) {
  node.replicaof.may_discard_history = [this](const HistoryQuestion& question) {
    return may_discard_history(question);
  };
  node.replicaof.store_role = [this] {
    return !role_file_.exists() || role_file_.store(node_.runtime.upstream().source).has_value();
  };
  node.replicaof.keep_role = [this] {
    role_file_.set_plain(false);
    static_cast<void>(role_file_.store(node_.runtime.upstream().source));  // tick() retries
  };
}

Status Failover::restore_role() {
  if (node_.runtime.cluster() != nullptr) return ok();
  const auto stored = role_file_.load();
  if (!stored) return stored.error();
  const std::optional<SourceSetting>& source = *stored;
  if (source && !source->handover_id.empty()) {
    node_.replicaof.hand_over(source->address, source->handover_id, source->is_handover_forced);
  }
  node_.replicaof.look();
  std::optional<SourceSetting>& followed = node_.runtime.upstream().source;
  if (source && followed) {
    followed->other_addresses = source->other_addresses;
    node_.replicaof.set_consent(*source);
  }
  return ok();
}

void Failover::begin_turn() {
  const topology::ClusterMap& map = node_.runtime.cluster()->map();
  if (std::exchange(seen_, map.version) == map.version) return;
  const std::optional<SwitchoverSetting> setting = switchover_in(map);
  if (setting && setting->node != node_.runtime.cluster()->number()) problem_.clear();
  apply(setting ? setting->phase : Switchover::none);
  notice_demotion();
}

void Failover::apply(Switchover phase) {
  if (node_.runtime.switchover() == phase) return;
  node_.runtime.set_switchover(phase);
  if (phase != Switchover::none) return;
  notice_demotion();
  node_.connections.client_pause().retry_postponed();
}

void Failover::notice_demotion() {
  const bool was_following = std::exchange(is_following_, node_.runtime.upstream().is_active());
  if (was_following != is_following_) problem_.clear();
  if (was_following || !is_following_) return;
  has_followed_ = true;
  if (!QUORIS_PLANTED("roles: clients keep waiting at a demoted site")) stranded_.release();
}

void Failover::tick() {
  stranded_.tick();
  sentinels_.tick();
  notice_demotion();
  const std::optional<SourceSetting>& source = node_.runtime.upstream().source;
  if (tail_ && !(source && source->is_same_link(tail_->source()))) tail_.reset();
  if (node_.runtime.cluster() != nullptr) return abort_if_abandoned();
  // The next tick repeats a write that has failed.
  if (keeps_role()) static_cast<void>(role_file_.store(source));
}

void Failover::abort_if_abandoned() {
  member::Member& cluster = *node_.runtime.cluster();
  const std::optional<SwitchoverSetting> setting = switchover_in(cluster.map());
  if (!setting || is_aborting_ || (attempt_ && attempt_->number() == setting->attempt)) return;
  const topology::Member* const acting = cluster.map().find(setting->node);
  const bool is_gone = acting == nullptr || acting->state == topology::MemberState::down;
  if (!is_gone && setting->node != cluster.number()) return;
  if (problem_.empty() && QUORIS_PLANTED("roles: a crashed node's pause never ends")) return;
  QUORIS_REACHED("roles: an abandoned switchover is aborted");
  is_aborting_ = true;
  const std::string reason = problem_.empty() ? "the node that got FAILOVER has failed" : problem_;
  const auto change = abort_switchover(cluster.map(), reason);
  cluster.propose(change, [this](const member::ProposalResult& result) {
    is_aborting_ = false;
    if (result.kind != member::ProposalResult::Kind::applied) return;
    node_.runtime.log().write(LogLevel::notice, "FAILOVER did not complete; writes have resumed");
  });
}

bool Failover::is_waiting() const {
  return !node_.runtime.upstream().is_active() &&
         (attempt_ != nullptr || node_.runtime.switchover() != Switchover::none);
}

bool Failover::is_handing_over() const {
  const std::optional<SourceSetting>& source = node_.runtime.upstream().source;
  return source && !source->handover_id.empty();
}

void Failover::begin(const FailoverRequest& request, SwitchoverAttempt::Begun begun) {
  problem_.clear();
  attempt_ = std::make_unique<SwitchoverAttempt>(node_, request, std::move(begun));
}

void Failover::end_attempt(std::string problem) {
  if (!attempt_) return;
  attempt_.reset();
  if (!problem.empty() && !node_.runtime.upstream().is_active()) {
    problem_ = std::move(problem);
    node_.runtime.log().write(LogLevel::warning, "aborting FAILOVER: {}", problem_);
  }
  if (node_.runtime.cluster() != nullptr) return abort_if_abandoned();
  apply(Switchover::none);
}

void Failover::note_refusal(std::string_view error) {
  problem_ = error.substr(error.find(' ') + 1);
}

Status Failover::set_role(const std::optional<SourceSetting>& source) {
  role_file_.set_plain(false);
  if (Status stored = role_file_.store(source); !stored) return stored;
  tail_.reset();
  if (source) {
    node_.replicaof.hand_over(source->address, source->handover_id, source->is_handover_forced);
  } else {
    static_cast<void>(node_.runtime.settings().take_over(*find_setting("replicaof"), ""));
    node_.replicaof.look();
  }
  return ok();
}

Status Failover::note_replicaof(const std::optional<SourceSetting>& source) {
  tail_.reset();
  // Without a stored role, the node would obey Sentinel again after a restart.
  const bool leaves_sentinel = !source && is_following_ && sentinels_.know_this_node();
  const bool is_demoted = source && !QUORIS_PLANTED("roles: a restart forgets a Redis source");
  if (!is_demoted && !keeps_role() && !leaves_sentinel) return ok();
  role_file_.set_plain(!node_.replicaof.is_active() || !guards_role());
  return role_file_.store(source);
}

bool Failover::keeps_role() const {
  const std::optional<SourceSetting>& source = node_.runtime.upstream().source;
  // After a restart every source is guarded, until the link has identified it.
  return role_file_.exists() || (source && source->is_guarded && node_.replicaof.status().is_up());
}

bool Failover::guards_role() const { return keeps_role() && !role_file_.is_plain(); }

HistoryVerdict Failover::may_discard_history(const HistoryQuestion& question) {
  const std::optional<SourceSetting>& source = node_.runtime.upstream().source;
  if (!source || QUORIS_PLANTED("roles: diverged writes are not saved"))
    return HistoryVerdict::discard;
  if (!tail_ || !source->is_same_link(tail_->source()))
    tail_ = std::make_unique<DivergedTail>(node_, *source, question);
  return tail_->advance();
}

void Failover::write_state(InfoWriter& out) const {
  const std::string_view earlier = is_waiting() ? "waiting-for-sync" : "no-failover";
  out.add("master_failover_state", is_handing_over() ? "failover-in-progress" : earlier);
}

void Failover::write_more_info(InfoWriter& out) const {
  const member::Member* const cluster = node_.runtime.cluster();
  const std::string problem =
      problem_.empty() && cluster != nullptr ? abort_reason_in(cluster->map()) : problem_;
  if (!problem.empty()) out.add("master_failover_problem", problem);
  const store::JournalStatus status = node_.journal.last_status();
  if (status.header.former.size() > 1) {
    out.add(kFormerIdsField, format_former_ids(status.header.former));
  }
}

}  // namespace quoris::server

#include "sentinel/master_handover.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/failover_drill.h"
#include "sentinel/parts.h"
#include "sentinel/sentinel.h"
#include "server/settings/client_port.h"

namespace quoris::server {
namespace {

constexpr uint64_t kHandoverPollUs = 20'000;

// The longest delay after the map has changed, or after the last report of unanswered commands.
constexpr uint64_t kHandoverQuietNs = 500 * kNsPerMs;
constexpr uint64_t kHandoverAnsweredNs = 300 * kNsPerMs;

// The bound in a slow handover. An earlier announcement makes clients resend writes that may still
// run. A later one stalls clients when only one of many partitions is slow.
constexpr uint64_t kHandoverMaxNs = 2'500 * kNsPerMs;

// New connections are held for this long after the announcement, so that their clients have got it.
constexpr uint64_t kHoldAfterSwitchUs = 100'000;

struct DismissalReport {
  NodeNumber node{0};
  uint8_t progress = 0;  // a Dismissal::Progress

  static constexpr FieldList<&DismissalReport::node, &DismissalReport::progress> kFields{};
};

bool is_node_redis(const Session& session) {
  return session.library_name().starts_with("node-redis");
}

// Cluster clients look for another node only if a connection is lost under a command, and
// node-redis only after a redirect. Both are left to ClientFailover, like an idle transaction.
bool is_dismissed_at_once(SentinelParts& node, Session& session) {
  const command::Command* const last = session.last_command;
  const bool is_application =
      session.open_writes > 0 || (last != nullptr && is_application_command(*last));
  if (!follows_master(session) || !is_application) return false;
  const bool may_be_cluster_client = node.runtime.reports_cluster_mode(session.port);
  if (may_be_cluster_client && is_node_redis(session)) return false;
  if (session.is_blocked() || node.connections.clients().dismissal().is_active(session))
    return true;
  return !may_be_cluster_client && !session.in_transaction();
}

// node-redis reconnects to the former master by itself. It can need hundreds of milliseconds to act
// on the announcement, and then drops that connection without reading its replies.
void dismiss_held_node_redis(SentinelParts& node) {
  Clients& clients = node.connections.clients();
  for (Session* const session : clients.all()) {
    if (session->is_postponed() && follows_master(*session) && is_node_redis(*session) &&
        !node.runtime.reports_cluster_mode(session->port)) {
      clients.dismissal().begin_now(*session);
    }
  }
}

}  // namespace

void dismiss_master_clients(SentinelParts& node) {
  Clients& clients = node.connections.clients();
  for (Session* const session : clients.all()) {
    if (is_dismissed_at_once(node, *session)) clients.dismiss(*session);
  }
  node.shared_data->isolation().client_failover().begin_handover();
}

NodeNumber MasterHandover::master() {
  return is_pending() ? wait_.former : topology::client_master(cluster_.map());
}

bool MasterHandover::is_pending() {
  update();
  return wait_.former != topology::kNoNode;
}

void MasterHandover::update() {
  const topology::ClusterMap& map = cluster_.map();
  if (map.version == seen_) return;
  if (node_.shared_data == nullptr || !has_current_map(cluster_)) return;
  seen_ = map.version;
  const NodeNumber self = cluster_.number();
  const NodeNumber former = std::exchange(master_, topology::client_master(map));
  if (wait_.former == master_ || map.find(wait_.former) == nullptr) finish();
  if (!names_one_master(node_.runtime.values())) return;

  if (master_ == self) has_dismissed_ = false;
  const std::string_view drill = topology::drill_for(map, self, cluster_.boot());
  if (!drill.empty() && drill != drill_) {
    drill_ = drill;
    is_drill_due_ = !has_dismissed_;
  }
  // A standby names its source as the master.
  const bool is_handover =
      former != master_ && !node_.runtime.upstream().is_active() && is_healthy(former);
  const bool has_sentinels = node_.runtime.values().sentinel_port != 0;
  if (master_ != self && (is_drill_due_ || (is_handover && former == self && has_sentinels))) {
    dismiss_clients();
  }
  if (is_handover && has_listeners()) begin_wait(former);
}

bool MasterHandover::is_healthy(NodeNumber node) const {
  const topology::Member* const member = cluster_.map().find(node);
  if (member == nullptr || member->state == topology::MemberState::down ||
      topology::is_degraded(cluster_.map(), node)) {
    return false;
  }
  // Its lease says nothing here: that also lapses while slow disks delay the handover.
  return node == cluster_.number() || !seems_dead(cluster_.view(), node);
}

bool MasterHandover::has_listeners() const {
  return node_.runtime.values().sentinel_port != 0 ||
         node_.exec.pubsub().subscribers(PubSub::Kind::channel, "+switch-master") > 0 ||
         has_dismissed_;
}

void MasterHandover::dismiss_clients() {
  is_drill_due_ = false;
  has_dismissed_ = true;
  dismiss_master_clients(node_);
}

void MasterHandover::begin_wait(NodeNumber former) {
  if (QUORIS_PLANTED("dismissal: the switch is announced at once")) return;
  Timers& timers = node_.runtime.env().timers;
  if (former == cluster_.number() && has_dismissed_) {
    timers.cancel(std::exchange(hold_timer_, TimerId{0}));
    node_.connections.client_pause().hold_new_clients();
  }
  // Clients were never told of a master that came and went during an earlier wait.
  if (wait_.former != topology::kNoNode) return;
  const uint64_t now_ns = node_.runtime.env().clock.monotonic_ns();
  wait_ = {.former = former,
           .version = seen_,
           .began_ns = now_ns,
           .deadline_ns = now_ns + kHandoverQuietNs};
  poll_timer_ = timers.schedule(0, [this] { poll(); });
}

void MasterHandover::poll() {
  node_.runtime.refresh_time();
  poll_timer_ = node_.runtime.env().timers.schedule(kHandoverPollUs, [this] { poll(); });
  const LogIndex version = wait_.version;
  if (node_.runtime.env().clock.monotonic_ns() >= wait_.deadline_ns || !is_healthy(wait_.former)) {
    return on_progress(version, Dismissal::Progress::done);
  }
  if (wait_.former == cluster_.number()) return on_progress(version, own_progress(version));
  const auto on_answers = [this, version](const std::vector<std::string>& answers) {
    if (answers.empty()) return;
    if (const auto report = decode_fields<DismissalReport>(answers.front())) {
      on_progress(version, static_cast<Dismissal::Progress>(report->progress));
    }
  };
  node_.shared_data->node_queries().ask(member::Notification::Kind::dismissal,
                                        encode_fields(version), {wait_.former}, on_answers);
}

void MasterHandover::on_progress(LogIndex version, Dismissal::Progress progress) {
  if (wait_.version != version) return;
  if (progress == Dismissal::Progress::done) {
    finish();
    node_.sentinel->switches.refresh();
    node_.sentinel->queries.check();
  } else if (progress == Dismissal::Progress::answering &&
             !QUORIS_PLANTED("dismissal: a slow handover is announced after 500 ms")) {
    const uint64_t now_ns = node_.runtime.env().clock.monotonic_ns();
    wait_.deadline_ns = std::clamp(now_ns + kHandoverAnsweredNs, wait_.deadline_ns,
                                   wait_.began_ns + kHandoverMaxNs);
  }
}

void MasterHandover::finish() {
  if (std::exchange(wait_, {}).former == topology::kNoNode) return;
  Timers& timers = node_.runtime.env().timers;
  timers.cancel(std::exchange(poll_timer_, TimerId{0}));
  timers.cancel(hold_timer_);
  hold_timer_ = timers.schedule(kHoldAfterSwitchUs, [this] {
    hold_timer_ = TimerId{0};
    if (has_dismissed_) dismiss_held_node_redis(node_);
    node_.connections.client_pause().end_hold();
  });
}

Dismissal::Progress MasterHandover::own_progress(LogIndex version) {
  update();
  // Without a sentinel port, a node that stops dismisses its clients only after its handovers.
  const bool is_to_come =
      seen_ < version || (!has_dismissed_ && node_.runtime.stop_phase() == StopPhase::handing_over);
  return std::max(node_.connections.clients().dismissal().progress(),
                  is_to_come ? Dismissal::Progress::closing : Dismissal::Progress::done);
}

void MasterHandover::answer(const member::Notification& question) {
  const auto version = decode_fields<LogIndex>(question.subject);
  if (!version) return;
  const DismissalReport report{.node = cluster_.number(),
                               .progress = static_cast<uint8_t>(own_progress(*version))};
  node_.shared_data->node_queries().answer(question, encode_fields(report));
}

}  // namespace quoris::server

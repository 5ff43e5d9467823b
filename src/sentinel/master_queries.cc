#include "sentinel/master_queries.h"

#include <utility>

#include "base/units.h"
#include "routing/shared_data.h"
#include "sentinel/parts.h"
#include "sentinel/sentinel.h"
#include "server/exec/node_context.h"

namespace quoris::server {

namespace {

// The longest delay of a reply, which covers a failover with an election. A shorter delay sends
// clients to a dead node. A longer one stalls them when only the link to the master is broken.
constexpr uint64_t kMasterDoubtMaxNs = 2'500 * kNsPerMs;

bool is_master_in_doubt(const ClusterView& view) {
  return view.master != topology::kNoNode && seems_dead(view, view.master);
}

}  // namespace

bool seems_dead(const ClusterView& view, NodeNumber node) {
  if (node == view.self) return false;
  const topology::ClusterMap& map = view.map();
  const member::MemberStatus& shown =
      view.statuses[static_cast<size_t>(map.find(node) - map.members.data())];
  return !shown.is_linked || shown.state == member::DisplayState::suspect ||
         shown.state == member::DisplayState::down;
}

bool refuse_discovery(ContextOf<SentinelParts> context) {
  SharedData* const shared = context.node().shared_data;
  return shared != nullptr &&
         shared->isolation().client_failover().refuse_discovery(context.session(), context.reply());
}

void reply_with_living_master(ContextOf<SentinelParts> context, ViewReply write) {
  const ClusterView view = cluster_view_for(context.node(), context.session());
  SharedData* const shared = context.node().shared_data;
  if (shared != nullptr && context.may_block() &&
      context.node().sentinel->queries.should_delay(view)) {
    return context.node().sentinel->queries.delay(context, std::move(write));
  }
  write(context.reply(), view);
}

bool MasterQueries::should_delay(const ClusterView& view) {
  if (view.master != topology::kNoNode && node_.sentinel->handover.is_pending()) {
    return true;
  }
  if (!is_master_in_doubt(view)) {
    doubt_since_ns_ = 0;
    return false;
  }
  const uint64_t now_ns = node_.runtime.env().clock.monotonic_ns();
  if (doubt_since_ns_ == 0) doubt_since_ns_ = now_ns;
  // An isolated node will not learn of a successor, so it does not wait.
  return now_ns - doubt_since_ns_ < kMasterDoubtMaxNs &&
         !node_.shared_data->replication().is_cut_off();
}

void MasterQueries::delay(ContextOf<SentinelParts> context, ViewReply write) {
  Session& session = context.session();
  delayed_.insert(session.id());
  node_.connections.clients().block(
      session, 0,
      [this, &session, write = std::move(write)](resp::ReplyWriter& reply, UnblockReason) {
        delayed_.erase(session.id());
        write(reply, cluster_view_for(node_, session));
      });
  session.blocked().is_for_work = true;
}

void MasterQueries::check() {
  if (doubt_since_ns_ == 0 && delayed_.empty()) return;
  ClusterView view = cluster_view(node_);
  view.master = sole_master(node_);
  if (should_delay(view)) return;
  for (const SessionId id : std::exchange(delayed_, {})) {
    Session* const session = node_.connections.clients().find(id);
    if (session != nullptr) node_.connections.clients().unblock(*session, UnblockReason::ready);
  }
}

}  // namespace quoris::server

#include "routing/client_failover.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "command/errors.h"
#include "routing/client_address.h"
#include "server/connection/connections.h"
#include "server/connection/dismissal.h"
#include "server/runtime/runtime.h"
#include "server/settings/client_port.h"

namespace quoris::server {
namespace {

// A new connection to an isolated node is kept for one to two periods of this many updates. With a
// longer period, a client that came back too early waits longer for its next chance to leave.
constexpr uint32_t kUpdatesPerGracePeriod = 4;

bool depends_on_majority(const Session& session) {
  return session.consistency.read >= Level::quorum && session.consistency.write >= Level::quorum;
}

bool has_pending_replies(Session& session) {
  return session.output().queue || !session.out().empty();
}

// A library must not resend the rest of a transaction without its MULTI or WATCH.
bool starts_new_work(const Session& session, const command::Command& command) {
  const bool is_nested = session.last_command != &command || session.in_exec();
  if (is_nested || session.in_transaction() || session.muted()) return false;
  return command.spec->handler != nullptr || command.has(command::watches) ||
         command.full_name == "multi" || command.full_name == "publish";
}

}  // namespace

void ClientFailover::update(bool is_isolated) {
  const member::Member& cluster = *runtime_.cluster();
  const bool is_master = names_one_master(runtime_.values()) &&
                         topology::client_master(cluster.map()) == cluster.number();
  // A drain is no reason: clients behind a load balancer would see an error in a planned restart.
  const bool is_unfit = topology::is_degraded(cluster.map(), cluster.number());
  const bool is_in_trouble = is_unfit || is_isolated || !cluster.has_lease();
  // Libraries stay at a former master while it serves them.
  if (was_master_ && !is_master && !is_in_trouble)
    master_cutoff_ = connections_.clients().last_id();
  was_master_ = is_master || (was_master_ && is_in_trouble);
  const bool has_led_clients = was_master_ || master_cutoff_ != SessionId{0};
  Reason reason = has_led_clients && !is_master && is_unfit ? Reason::replaced : Reason::none;
  // A handover lasts until the role returns, or until this node has a reason of its own.
  const bool has_role = is_master && !runtime_.upstream().is_active();
  if (reason_ == Reason::handover && !has_role && reason == Reason::none) reason = Reason::handover;
  if (QUORIS_PLANTED("server: a degraded master keeps its clients")) reason = Reason::none;
  if (is_isolated) reason = Reason::isolated;
  updates_ = std::exchange(reason_, reason) == reason ? updates_ + 1 : 0;
  const bool is_due = updates_ == 0 || (is_isolated && updates_ % kUpdatesPerGracePeriod == 0);
  if (!is_active() || !is_due) return;
  const SessionId newest = reason == Reason::replaced && !was_master_
                               ? master_cutoff_
                               : connections_.clients().last_id();
  cutoff_ = updates_ == 0 ? newest : next_cutoff_;
  next_cutoff_ = newest;
}

void ClientFailover::begin_handover() {
  if (reason_ == Reason::isolated || reason_ == Reason::replaced) return;
  reason_ = Reason::handover;
  updates_ = 0;
  cutoff_ = next_cutoff_ = connections_.clients().last_id();
}

bool ClientFailover::must_leave(const Session& session) const {
  if (session.id() > cutoff_ || session.is_dismissed) return false;
  if (session.is_inner || session.stream().is_http() || session.is_subscribed()) return false;
  // The role of master means nothing on a slots port.
  if (session.is_on_slots_port() && reason_ != Reason::isolated) return false;
  // Redis Sentinel also disconnects all clients of the former master.
  if (reason_ == Reason::handover) return true;
  if (!depends_on_majority(session)) return false;
  if (reason_ == Reason::isolated && runtime_.cluster()->has_lease()) return false;
  // A client without a library name may be unable to reconnect. It is closed only where it gets no
  // service, and where discovery may have sent it.
  return !session.library_name().empty() ||
         (reason_ == Reason::isolated && was_master_ && !session.is_on_slots_port());
}

bool ClientFailover::disconnect(Session& session, const command::Command& command,
                                Arguments arguments, resp::ReplyWriter& reply) {
  if (!must_leave(session) || !starts_new_work(session, command)) return false;
  // Prefer the start of a pipeline, because some libraries resend all of it. A connection that many
  // callers share may never be idle, so it is closed behind its pending replies after a while.
  if (has_pending_replies(session) && updates_ < kUpdatesPerGracePeriod) {
    // Sentinel's clients don't have that long, because the new master is about to be announced.
    if (reason_ == Reason::handover && !runtime_.reports_cluster_mode(session.port)) {
      connections_.clients().dismiss(session);
    }
    return false;
  }
  if (QUORIS_PLANTED("server: an isolated node keeps its clients")) return false;
  runtime_.log().write(
      LogLevel::verbose, "closing client id={} so that it reconnects to another node: {}",
      raw(session.id()),
      reason_ == Reason::isolated ? "this node is cut off from the majority of the cluster"
                                  : "another node has replaced this one as the master for clients");
  // The cluster client of node-redis reloads the topology after a redirect, but not after a
  // connection loss. Its standalone client fails the command in both cases.
  const bool is_announced = was_master_ || reason_ != Reason::isolated ||
                            runtime_.client_mode(session.port) == ClusterClientMode::slots;
  if (is_announced && runtime_.reports_cluster_mode(session.port) &&
      session.library_name().starts_with("node-redis")) {
    redirect(session, command, arguments, reply);
  }
  connections_.clients().dismissal().begin_now(session);
  return true;
}

// An isolated node does not know the new master, and names any other member.
void ClientFailover::redirect(const Session& session, const command::Command& command,
                              Arguments arguments, resp::ReplyWriter& reply) const {
  const topology::ClusterMap& map = runtime_.cluster()->map();
  const NodeNumber self = runtime_.cluster()->number();
  const NodeNumber master = topology::client_master(map);
  const topology::ClientDirectory directory = directory_for(*runtime_.cluster(), session);
  const bool is_any_other = master == self || session.is_on_slots_port();
  const auto target = std::ranges::find_if(map.members, [&](const topology::Member& member) {
    return (is_any_other ? member.number != self : member.number == master) &&
           directory.master_port(member) != 0;
  });
  if (target == map.members.end()) return;
  const auto keys = command::find_keys(command, arguments);
  // The client updates its table for the slot that it has computed, whatever the key groups are.
  const Slot slot =
      keys && !keys->empty() ? key_slot::slot_of(arguments[keys->front().position]) : Slot{0};
  const uint16_t port = directory.master_port(*target);
  reply.error(command::errors::moved(raw(slot), redirect_address(*target, port)));
}

bool ClientFailover::refuse_discovery(const Session& session, resp::ReplyWriter& reply) const {
  if (reason_ != Reason::isolated || runtime_.cluster()->has_lease()) return false;
  // Operators and monitoring tools still see this node's view.
  if (session.library_name().empty() || !depends_on_majority(session)) return false;
  reply.error(command::errors::kClusterCutOff);
  return true;
}

}  // namespace quoris::server

#include "admin/cluster_wide/cluster_pause.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/modules.h"
#include "base/fault_point.h"
#include "base/units.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/node_numbers.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "view/barrier.h"

namespace quoris::server {
namespace {

constexpr size_t kPauseOrdersMax = 1024;
// How often an order is proposed if concurrent pauses of other nodes make it stale.
constexpr int kPauseTriesMax = 10;

// A live node is declared down no sooner than this after its lease has ended. With a shorter time,
// writes would wait in every election.
constexpr uint64_t kLeaseGraceUs = 500'000;

// The longest time that writes wait for a current map. A longer one delays their errors on a node
// that gets no lease although it is not cut off.
constexpr uint64_t kAwaitMapUs = 2'000'000;

std::string only_here_error(Pause kind, std::string_view why) {
  return fmt::format("ERR this node is {}, but the other nodes may not be: {}",
                     kind == Pause::none ? "unpaused" : "paused", why);
}

}  // namespace

// --- the commands --------------------------------------------------------------------------------

bool ClusterPause::is_shared() const {
  return cluster_.is_member() && cluster_.map().shares_data() &&
         !topology::is_forming(cluster_.map());
}

void ClusterPause::begin(NodeContext& context, Pause kind, int64_t until_ms) {
  // Clients of Redis Cluster pause each node by itself.
  const bool is_per_node =
      node_.runtime.client_mode(context.session().port) == ClusterClientMode::slots;
  if (!is_shared() || is_per_node || until_ms <= node_.runtime.now_ms()) {
    return context.reply().ok();
  }
  enqueue(context, {.kind = kind, .until_ms = until_ms});
}

void ClusterPause::end(NodeContext& context) {
  const bool may_be_paused =
      current() || !orders_.empty() || node_.shared_data == nullptr || awaits_map();
  if (!is_shared() || !may_be_paused) return context.reply().ok();
  enqueue(context, {});
}

void ClusterPause::enqueue(NodeContext& context, Order order) {
  if (node_.shared_data != nullptr && node_.shared_data->replication().is_cut_off()) {
    return context.reply().error(only_here_error(order.kind, "this node reaches no majority"));
  }
  if (orders_.size() >= kPauseOrdersMax) {
    return context.reply().error(only_here_error(order.kind, "too many pauses are pending"));
  }
  if (context.may_block()) {
    order.slot = node_.connections.replies().open_slot(context.session());
    node_.connections.replies().hold(context.session());
  } else {
    context.reply().ok();
  }
  orders_.push_back(order);
  if (orders_.size() == 1) propose_next();
}

topology::MapChange ClusterPause::change_for(const Order& order) const {
  if (order.kind == Pause::none) return set_key(topology::kClientPauseSetting, std::nullopt);
  // As in Redis, a second pause may lengthen and widen the first, but not shorten or narrow it.
  PauseState state = current().value_or(PauseState{.id = cluster_.map().version});
  state.holds_reads = state.holds_reads || order.kind == Pause::all;
  state.until_ms = std::max(state.until_ms, order.until_ms);
  return replace_key(cluster_.map(), topology::kClientPauseSetting, state);
}

void ClusterPause::propose_next() {
  if (orders_.empty()) return;
  ++orders_.front().tries;
  cluster_.propose(change_for(orders_.front()),
                   [this](const member::ProposalResult& result) { on_result(result); });
}

void ClusterPause::on_result(const member::ProposalResult& result) {
  using Kind = member::ProposalResult::Kind;
  node_.runtime.refresh_time();
  const Order order = orders_.front();
  const bool is_stale = result.kind == Kind::refused && result.why == topology::Refusal::late;
  if (is_stale && order.tries < kPauseTriesMax) return propose_next();
  orders_.pop_front();
  if (result.kind == Kind::applied) {
    confirm(order);
  } else {
    reply(order, only_here_error(order.kind, result.message));
  }
  propose_next();
}

void ClusterPause::confirm(const Order& order) {
  follow_map();
  const bool is_pause = order.kind != Pause::none;
  // If this pause has replaced another, follow_map() has also ended this node's own part of it.
  if (is_pause && current()) node_.connections.client_pause().begin(order.kind, order.until_ms);
  if (!order.slot) return;
  const auto done = [this, order, is_pause](const std::string& problem) {
    if (problem.empty()) return reply(order, {});
    reply(order,
          fmt::format("ERR the cluster is {}, but {}", is_pause ? "paused" : "unpaused", problem));
  };
  await_barrier(node_, {.drains_writes = is_pause,
                        .is_obsolete = [this, is_pause] { return is_pause && !current(); },
                        .done = done});
}

void ClusterPause::reply(const Order& order, const std::string& error) {
  if (!order.slot) return;
  const std::string bytes = error.empty() ? "+OK\r\n" : fmt::format("-{}\r\n", error);
  node_.connections.replies().fill(*order.slot, std::string_view(bytes));
}

// --- every node ----------------------------------------------------------------------------------

std::optional<PauseState> ClusterPause::current() const {
  const std::optional<PauseState> state = cluster_.map().get(topology::kClientPauseSetting);
  return state && state->until_ms > node_.runtime.now_ms() ? state : std::nullopt;
}

void ClusterPause::refresh() {
  follow_map();
  node_.connections.client_pause().set_awaits_map(awaits_map());
  if (std::exchange(was_paused_, node_.runtime.is_paused()) && !was_paused_) {
    node_.shared_data->router().waits().resume();
  }
}

void ClusterPause::follow_map() {
  const bool has_new_time = knew_time_ != node_.runtime.knows_time();
  if (seen_ == cluster_.map().version && !has_new_time) return;
  seen_ = cluster_.map().version;
  knew_time_ = node_.runtime.knows_time();
  const std::optional<PauseState> state = current();
  if (state == applied_ && !has_new_time) return;
  ClientPause& pause = node_.connections.client_pause();
  // A pause that has run out needs no end, which would also end a later one of this node alone.
  const bool was_running =
      applied_ && (applied_->until_ms > node_.runtime.now_ms() || has_new_time);
  if (was_running && (!state || state->id != applied_->id || has_new_time)) pause.end();
  if (state) pause.begin(state->holds_reads ? Pause::data : Pause::write, state->until_ms);
  applied_ = state;
}

// A node that has restarted, was frozen or was cut off may have missed a pause, and primaries would
// run its writes. Its next lease proves that its map is current.
bool ClusterPause::awaits_map() {
  // The simulator pauses no clients, and tests the data path with writes that use a stale map.
  if (node_.shared_data == nullptr || FaultPoints::installed != nullptr) return false;
  const uint64_t now_us = node_.runtime.env().clock.monotonic_ns() / kNsPerUs;
  // A node that has just joined has got its map from the leader.
  const bool is_new = trusted_until_us_ == 0 && topology::start_count(cluster_.boot()) == 1;
  if (is_new || cluster_.has_lease()) trusted_until_us_ = now_us + kLeaseGraceUs;
  // A node that is held back still gets the map, and one that is cut off refuses writes.
  if (now_us < trusted_until_us_ || (trusted_until_us_ > 0 && cluster_.is_held_back()) ||
      node_.shared_data->replication().is_cut_off()) {
    awaits_until_us_.reset();
    return false;
  }
  if (!awaits_until_us_) awaits_until_us_ = now_us + kAwaitMapUs;
  return now_us < *awaits_until_us_;
}

}  // namespace quoris::server

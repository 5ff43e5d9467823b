#include "view/map_changes.h"

#include <fmt/format.h>

#include <memory>
#include <utility>
#include <variant>

#include "cluster/member/member.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

// The state of a map change. It lives only while the client waits, so a proposal may outlive it if
// the client disconnects or is unblocked, or the node shuts down.
struct AwaitedChange {
  NodeView& node;
  SessionId session{0};
  std::vector<ChangeStep> steps;
  std::function<void(const ChangeDone&)> then;
  size_t next = 0;
  int tries = 0;      // retries of the current step
  int tries_max = 0;  // for the change that was proposed last
  bool has_changed = false;
  bool is_replayed = false;  // see CallerPolicy
  std::string error{};       // empty if all steps were applied
  ChangeDone done{};         // set if there is no session
};

constexpr int kTries = 5;
// A replacement is late only if another one has succeeded, so concurrent clients take turns.
constexpr int kReplacementTries = 256;

LinkHooks* link_of_waiter(const AwaitedChange& waiter) {
  const Session* const session = waiter.node.connections.clients().find(waiter.session);
  return session == nullptr ? nullptr : session->link;
}

void end(const std::shared_ptr<AwaitedChange>& waiter, std::string error) {
  if (waiter->done) return waiter->done(std::move(error));
  Session* session = waiter->node.connections.clients().find(waiter->session);
  if (session == nullptr || !session->is_blocked()) return;
  // Apply the new map now, so that the client's next command sees the change.
  waiter->node.owner.apply_changed_map();
  waiter->error = std::move(error);
  waiter->node.connections.clients().unblock(*session, UnblockReason::ready);
}

void go_on(const std::shared_ptr<AwaitedChange>& waiter);

void on_result(const std::shared_ptr<AwaitedChange>& waiter, const member::ProposalResult& result) {
  using Verdict = member::ProposalResult::Kind;
  switch (result.kind) {
    case Verdict::applied:
      ++waiter->next;
      waiter->has_changed = true;
      waiter->tries = 0;
      return go_on(waiter);
    case Verdict::refused:
      // The change was based on outdated state, so rebuild the step and retry.
      if (result.why == topology::Refusal::late && waiter->tries++ < waiter->tries_max)
        return go_on(waiter);
      return end(waiter, errors::change_refused(result.message));
    case Verdict::unreachable:
      return end(waiter, result.was_asked || waiter->has_changed
                             ? errors::change_uncertain(result.message)
                             : errors::change_unavailable(result.message));
  }
}

void go_on(const std::shared_ptr<AwaitedChange>& waiter) {
  member::Member& cluster = *waiter->node.runtime.cluster();
  if (waiter->is_replayed) {
    // Stop if the REPLICAOF link has ended, which closes its session.
    const Session* const session = waiter->node.connections.clients().find(waiter->session);
    if (session == nullptr || session->closing()) return;
  }
  for (; waiter->next < waiter->steps.size(); ++waiter->next) {
    std::optional<topology::MapChange> change = waiter->steps[waiter->next](cluster.map());
    if (!change) continue;
    if (const LinkHooks* const link = link_of_waiter(*waiter)) link->fence(cluster.map(), *change);
    waiter->tries_max =
        std::holds_alternative<topology::ReplaceSetting>(*change) ? kReplacementTries : kTries;
    return cluster.propose(*change,
                           [weak = std::weak_ptr(waiter)](const member::ProposalResult& result) {
                             const std::shared_ptr<AwaitedChange> waits = weak.lock();
                             if (waits != nullptr) on_result(waits, result);
                           });
  }
  if (!waiter->then) return end(waiter, {});
  waiter->then([weak = std::weak_ptr(waiter)](std::string error) {
    if (const std::shared_ptr<AwaitedChange> waits = weak.lock()) end(waits, std::move(error));
  });
}

}  // namespace

ChangeStep depart(NodeNumber number, bool departs) {
  return [number, departs](const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    const topology::Member* member = map.find(number);
    if (member == nullptr || member->departs == departs) return std::nullopt;
    return topology::SetDeparting{
        .member = {.number = number, .boot = member->boot, .version = map.version},
        .departs = departs};
  };
}

ChangeStep set_to(std::string name, std::optional<std::string> value) {
  return [change = topology::SetSetting{.name = std::move(name), .value = std::move(value)}](
             const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    if (map.copy_setting(change.name) == change.value) return std::nullopt;
    return change;
  };
}

void change_map(ContextOf<NodeView> context, std::vector<ChangeStep> steps,
                std::function<void(resp::ReplyWriter&)> reply,
                std::function<void(const ChangeDone&)> then) {
  NodeView& node = context.node();
  const auto waiter = std::make_shared<AwaitedChange>(
      AwaitedChange{.node = node,
                    .session = context.session().id(),
                    .steps = std::move(steps),
                    .then = std::move(then),
                    .is_replayed = context.session().policy.is_replayed});
  node.connections.clients().block(
      context.session(), 0,
      [waiter, reply = std::move(reply)](resp::ReplyWriter& out, UnblockReason reason) {
        LinkHooks* const link = link_of_waiter(*waiter);
        const bool has_failed = reason != UnblockReason::ready || !waiter->error.empty();
        if (link != nullptr && has_failed) link->break_chains();
        if (reason == UnblockReason::client_unblock) return out.error(errors::kUnblocked);
        if (reason != UnblockReason::ready) {
          return out.error(errors::change_uncertain("unblocked"));
        }
        if (!waiter->error.empty()) return out.error(waiter->error);
        if (reply) return reply(out);
        out.ok();
      });
  context.session().blocked().is_for_work = true;
  go_on(waiter);
}

std::shared_ptr<void> start_map_change(NodeView& node, std::vector<ChangeStep> steps,
                                       std::function<void(const ChangeDone&)> then,
                                       ChangeDone done) {
  auto waiter = std::make_shared<AwaitedChange>(AwaitedChange{
      .node = node, .steps = std::move(steps), .then = std::move(then), .done = std::move(done)});
  go_on(waiter);
  return waiter;
}

}  // namespace quoris::server

#include "admin/cluster/remote_kill.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "admin/modules.h"
#include "base/field_codec.h"
#include "base/text.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"

namespace quoris::server {

namespace {

using RemoteScript = member::BusyNodes::RemoteScript;

// The interval at which a remote kill is checked and resent. A shorter one answers sooner.
constexpr uint64_t kKillPollUs = 10'000;

struct RemoteKill {
  SlotId slot;
  KillRequest request;
  std::optional<RemoteScript> target = {};
  bool has_had_target = false;  // one kill follows one script, not a series of short ones
  size_t open_queries = 0;
  bool has_killed_reruns = false;
};

// The poll timer and the open queries share it.
using SharedKill = std::shared_ptr<RemoteKill>;

std::string kill_error(std::string_view text) { return fmt::format("-{}\r\n", text); }

// No script is known to run, but the sequencer may be between two runs of one. That script has
// committed nothing, so ending it needs no FORCE. The other nodes are asked too: a node whose
// script has just begun does not answer, and its busy notice arrives before the query times out.
void ask_nodes(Modules& node, const SharedKill& kill) {
  if (node.shared_data == nullptr) return;
  const auto on_answers = [kill](const std::vector<std::string>& answers) {
    --kill->open_queries;
    for (const std::string& answer : answers) {
      if (answer.ends_with(encode_fields(true))) kill->has_killed_reruns = true;
    }
  };
  constexpr auto kKind = member::Notification::Kind::kill_reruns;
  NodeQueries& queries = node.shared_data->node_queries();
  const NodeNumber sequencer = node.runtime.cluster()->map().partitions.front().primary.node;
  const auto timeouts = member::Timeouts::from_ms(node.runtime.values().request_timeout_ms);
  // The sequencer answers only after the run that it may have begun meanwhile.
  ++kill->open_queries;
  queries.ask(kKind, {}, {sequencer}, on_answers, timeouts.request_us);
  std::vector<NodeNumber> others = queries.answering_nodes();
  std::erase(others, sequencer);
  if (others.empty() || kill->has_had_target) return;
  ++kill->open_queries;
  queries.ask(kKind, {}, others, on_answers);
}

void choose_target(const member::BusyNodes& busy, RemoteKill& kill) {
  const std::vector<RemoteScript> running = busy.scripts();
  if (kill.has_had_target || running.empty()) return;
  kill.has_had_target = true;
  kill.target = *std::ranges::max_element(running, {}, [&](const RemoteScript& one) {
    return std::tuple(Scripts::kill_refusal(one.script, kill.request).empty(),
                      one.script.is_past_threshold);
  });
}

// Returns the reply if the kill has ended. Otherwise sends the kill request once the script has run
// past busy-reply-threshold.
std::optional<std::string> advance_kill(Modules& node, const SharedKill& kill) {
  member::BusyNodes& busy = node.runtime.cluster()->busy();
  if (kill->has_killed_reruns) return "+OK\r\n";
  choose_target(busy, *kill);
  const std::optional<RemoteScript> target = kill->target;
  if (!target) {
    if (kill->open_queries > 0) return std::nullopt;
    node.runtime.count_error("NOTBUSY");
    return kill_error(command::errors::kNoScriptRuns);
  }
  if (busy.was_killed(*target)) return "+OK\r\n";
  const std::vector<RemoteScript> running = busy.scripts();
  const auto found = std::ranges::find_if(running, [wanted = *target](const RemoteScript& one) {
    return one.node == wanted.node && one.boot == wanted.boot &&
           one.script.number == wanted.script.number;
  });
  if (found == running.end()) {
    kill->target.reset();
    ask_nodes(node, kill);
    return std::nullopt;
  }
  if (!found->script.is_past_threshold) return std::nullopt;
  const std::string_view refusal = Scripts::kill_refusal(found->script, kill->request);
  if (!refusal.empty()) return kill_error(refusal);
  busy.kill(*target, kill->request.is_forced);
  return std::nullopt;
}

void poll_kill(Modules& node, const SharedKill& kill, uint64_t after_us) {
  static_cast<void>(node.runtime.env().timers.schedule(after_us, [&node, kill] {
    if (node.connections.clients().find(kill->slot.session) == nullptr) return;
    const std::optional<std::string> reply = advance_kill(node, kill);
    if (!reply) return poll_kill(node, kill, kKillPollUs);
    node.connections.replies().fill(kill->slot, std::string_view(*reply));
  }));
}

}  // namespace

void kill_script(NodeContext& context, bool is_function) {
  const KillRequest request{
      .is_function = is_function,
      .is_forced = context.count() == 3 && equals_ignoring_case(context.argument(2), "FORCE")};
  if (context.count() > 2 && !request.is_forced) {
    // Redis has no argument here, and answers any with this error.
    return context.reply().error(command::errors::wrong_arity(context.command().full_name));
  }
  Modules& node = context.node();
  Session& session = context.session();
  const bool is_local =
      node.runtime.cluster() == nullptr || node.exec.scripts().is_running() || session.in_exec();
  const auto running =
      is_local ? std::vector<RemoteScript>() : node.runtime.cluster()->busy().scripts();
  if (running.empty() && (is_local || node.shared_data == nullptr)) {
    const std::string_view refusal = node.exec.scripts().kill(request);
    return refusal.empty() ? context.reply().ok() : context.reply().error(refusal);
  }
  const auto kill = std::make_shared<RemoteKill>(
      RemoteKill{.slot = node.connections.replies().open_slot(session), .request = request});
  node.connections.replies().hold(session);
  choose_target(node.runtime.cluster()->busy(), *kill);
  if (!kill->target) ask_nodes(node, kill);
  poll_kill(node, kill, 0);
}

}  // namespace quoris::server

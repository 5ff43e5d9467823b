#include "server/admin/cluster/remote_kill.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/field_codec.h"
#include "base/text.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "server/admin/modules.h"
#include "server/exec/node_context.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

namespace {

using RemoteScript = member::BusyNodes::RemoteScript;

// The interval at which a remote kill is checked and resent. A shorter one answers sooner.
constexpr uint64_t kKillPollUs = 10'000;

struct RemoteKill {
  SlotId slot;
  RemoteScript target;
  KillRequest request;
};

std::string kill_error(std::string_view text) { return fmt::format("-{}\r\n", text); }

bool can_kill_reruns(Modules& node) {
  return node.shared_data != nullptr && node.runtime.partitions() > 1 &&
         node.runtime.cluster()->supports(topology::Feature::rerun_kill);
}

// No script runs now, but the sequencer may be between two runs of one. That script has committed
// nothing, so ending it needs no FORCE.
void kill_reruns(Modules& node, SlotId slot) {
  const auto on_answers = [&node, slot](const std::vector<std::string>& answers) {
    const bool is_killed = !answers.empty() && answers.front().ends_with(encode_fields(true));
    if (!is_killed) node.runtime.count_error("NOTBUSY");
    const std::string reply = is_killed ? "+OK\r\n" : kill_error(command::errors::kNoScriptRuns);
    node.connections.replies().fill(slot, std::string_view(reply));
  };
  const NodeNumber sequencer = node.runtime.cluster()->map().partitions.front().primary.node;
  const auto timeouts = member::Timeouts::from_ms(node.runtime.values().request_timeout_ms);
  // The sequencer answers only after the run that it may have begun meanwhile.
  node.shared_data->node_queries().ask(member::Notification::Kind::kill_reruns, {}, {sequencer},
                                       on_answers, timeouts.request_us);
}

// Returns the reply if the kill has ended. Otherwise sends the kill request once the script has run
// past busy-reply-threshold.
std::optional<std::string> advance_kill(member::BusyNodes& busy, const RemoteKill& kill) {
  if (busy.was_killed(kill.target)) return "+OK\r\n";
  const std::vector<RemoteScript> running = busy.scripts();
  const auto found = std::ranges::find_if(running, [&](const RemoteScript& one) {
    return one.node == kill.target.node && one.boot == kill.target.boot &&
           one.script.number == kill.target.script.number;
  });
  if (found == running.end()) return kill_error(command::errors::kNoScriptRuns);
  if (!found->script.is_past_threshold) return std::nullopt;
  const std::string_view refusal = Scripts::kill_refusal(found->script, kill.request);
  if (!refusal.empty()) return kill_error(refusal);
  busy.kill(kill.target, kill.request.is_forced);
  return std::nullopt;
}

void poll_kill(Modules& node, const RemoteKill& kill) {
  if (node.connections.clients().find(kill.slot.session) == nullptr) return;
  if (const auto reply = advance_kill(node.runtime.cluster()->busy(), kill)) {
    if (*reply == kill_error(command::errors::kNoScriptRuns) && can_kill_reruns(node)) {
      return kill_reruns(node, kill.slot);
    }
    return node.connections.replies().fill(kill.slot, std::string_view(*reply));
  }
  static_cast<void>(
      node.runtime.env().timers.schedule(kKillPollUs, [&node, kill] { poll_kill(node, kill); }));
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
  if (running.empty() && (is_local || !can_kill_reruns(node))) {
    const std::string_view refusal = node.exec.scripts().kill(request);
    return refusal.empty() ? context.reply().ok() : context.reply().error(refusal);
  }
  const SlotId slot = node.connections.replies().open_slot(session);
  node.connections.replies().hold(session);
  if (running.empty()) return kill_reruns(node, slot);
  const auto target = std::ranges::max_element(running, {}, [&](const RemoteScript& one) {
    return std::tuple(Scripts::kill_refusal(one.script, request).empty(),
                      one.script.is_past_threshold);
  });
  const RemoteKill kill{.slot = slot, .target = *target, .request = request};
  static_cast<void>(
      node.runtime.env().timers.schedule(0, [&node, kill] { poll_kill(node, kill); }));
}

}  // namespace quoris::server

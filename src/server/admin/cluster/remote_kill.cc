#include "server/admin/cluster/remote_kill.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "cluster/member/busy_nodes.h"
#include "cluster/member/member.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "server/node/node.h"

namespace quoris::server {

namespace {

using RemoteScript = member::BusyNodes::RemoteScript;

// Poll interval of a kill. Shorter answers sooner, but repeats the request more often.
constexpr uint64_t kKillPollUs = 10'000;

struct RemoteKill {
  SlotId slot;
  RemoteScript target;
  bool is_function = false;
};

// Returns the reply if the kill has ended. Otherwise asks the script's node, if it is time to.
std::optional<std::string> advance_kill(member::BusyNodes& busy, const RemoteKill& kill) {
  const auto error = [](std::string_view text) { return fmt::format("-{}\r\n", text); };
  if (busy.was_killed(kill.target)) return "+OK\r\n";
  const std::vector<RemoteScript> running = busy.scripts();
  const auto found = std::ranges::find_if(running, [&](const RemoteScript& one) {
    return one.node == kill.target.node && one.boot == kill.target.boot &&
           one.script.number == kill.target.script.number;
  });
  if (found == running.end()) return error(command::errors::kNoScriptRuns);
  if (!found->script.is_past_threshold) return std::nullopt;
  const std::string_view refusal = Scripts::kill_refusal(found->script, kill.is_function);
  if (!refusal.empty()) return error(refusal);
  busy.kill(kill.target);
  return std::nullopt;
}

void poll_kill(Node& node, const RemoteKill& kill) {
  if (node.clients().find(kill.slot.session) == nullptr) return;
  if (const auto reply = advance_kill(node.cluster()->busy(), kill)) {
    return node.replies().fill(kill.slot, std::string_view(*reply));
  }
  static_cast<void>(
      node.env().timers.schedule(kKillPollUs, [&node, kill] { poll_kill(node, kill); }));
}

}  // namespace

void kill_script(NodeContext& context, bool is_function) {
  Node& node = context.node();
  Session& session = context.session();
  const bool is_local =
      node.cluster() == nullptr || node.scripts().is_running() || session.in_exec();
  const auto running = is_local ? std::vector<RemoteScript>() : node.cluster()->busy().scripts();
  if (running.empty()) {
    const std::string_view refusal = node.scripts().kill(is_function);
    return refusal.empty() ? context.reply().ok() : context.reply().error(refusal);
  }
  const auto target = std::ranges::max_element(running, {}, [&](const RemoteScript& one) {
    return std::tuple(Scripts::kill_refusal(one.script, is_function).empty(),
                      one.script.is_past_threshold);
  });
  const SlotId slot = node.replies().open_slot(session);
  node.replies().hold(session);
  const RemoteKill kill{.slot = slot, .target = *target, .is_function = is_function};
  static_cast<void>(node.env().timers.schedule(0, [&node, kill] { poll_kill(node, kill); }));
}

}  // namespace quoris::server

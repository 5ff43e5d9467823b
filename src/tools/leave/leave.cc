#include "tools/leave/leave.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

constexpr uint64_t kLeavePollUs = 250'000;
// Moving a large partition shows no progress until it is complete.
constexpr uint64_t kLeavePatienceUs = 3'600'000'000;

// Returns an empty string if the node is not a member.
Result<std::string> member_state(Client& server, const std::string& name) {
  const Result<resp::Value> nodes = server.query({"NODES", "FULL"});
  if (!nodes) return nodes.error();
  for (const resp::Value& node : nodes->items) {
    if (field_of(node, "name").text == name) return to_upper(field_of(node, "state").text);
  }
  return std::string();
}

Status require_members(Client& server, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    const Result<std::string> state = member_state(server, name);
    if (!state) return state.error();
    if (!state->empty()) continue;
    return Error{Errc::not_found,
                 fmt::format("{} knows no member named {}, so nothing was changed. NODES lists the "
                             "names, and --ignore-missing skips nodes that have left already",
                             format_host_port(server.address()), name)};
  }
  return ok();
}

Status take_out(Client& server, const std::string& name, uint64_t patience_us,
                const LineSink& print) {
  std::string last_state;
  for (uint64_t waited_us = 0; waited_us <= patience_us; waited_us += kLeavePollUs) {
    const Result<std::string> state = member_state(server, name);
    if (!state) return state.error();
    if (state->empty()) {
      const Result<resp::Value> info = server.query({"INFO", "cluster"});
      if (!info) return info.error();
      // A node that has not joined, or has lost the majority, may not know all members.
      if (info_field(*info, "cluster_state") == "ok") {
        print(fmt::format("{} {}", name, last_state.empty() ? "is not a member" : "has left"));
        return ok();
      }
    } else if (std::exchange(last_state, *state) != *state && *state != "LEAVING") {
      const auto reply = server.query({"CLUSTER", *state == "DOWN" ? "REMOVE" : "LEAVE", name});
      if (!reply) {
        // The refusal is final, unless the node's state has changed meanwhile.
        const Result<std::string> now = member_state(server, name);
        if (!now || *now == *state) return reply.error();
      }
    }
    server.edge().pause(kLeavePollUs);
  }
  return Error{Errc::io, fmt::format("{} has not left yet; see CLUSTER PLAN", name)};
}

}  // namespace

Syntax leave_syntax() {
  return {
      .command = "leave",
      .usage = "NODE... --from HOST:PORT [option]...",
      .about =
          "Takes the nodes out of the cluster, and waits up to an hour for each to hand off its\n"
          "data. A node that is down is removed, unless that could lose acknowledged writes.\n"
          "Connect to a node that stays. Exit status: 0 if all of them have left.\n",
      .flags = {kFromFlag,
                {"ignore-missing", "", "skips names that are not members, as in a rerun"}}};
}

Result<LeaveOptions> leave_options(const Arguments& arguments) {
  if (arguments.operands.empty()) return arguments.error("name the nodes by their ids");
  const Result<Endpoint> server = arguments.endpoint_of(kFromFlag);
  if (!server) return server.error();
  return LeaveOptions{
      .server = *server,
      .nodes = arguments.operands,
      .patience_us = arguments.has("timeout") ? server->client.patience_us : kLeavePatienceUs,
      .ignores_missing = arguments.has("ignore-missing")};
}

Status run_leave(const Client::Edge& edge, const LeaveOptions& options, const LineSink& print) {
  Client server(edge, options.server.client, [] {});
  if (!options.ignores_missing) {
    if (Status known = require_members(server, options.nodes); !known) return known;
  }
  for (const std::string& name : options.nodes) {
    if (Status left = take_out(server, name, options.patience_us, print); !left) return left;
  }
  return ok();
}

}  // namespace quoris::tools

#include "switchover/failover_command.h"

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "base/weak_self.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "sites/followers/followers.h"
#include "sites/jobs/job.h"
#include "sites/journal/journal_client.h"
#include "switchover/failover.h"
#include "switchover/foreign_sentinels.h"
#include "switchover/parts.h"
#include "switchover/switchover_setting.h"
#include "switchover/target_check.h"
#include "view/map_changes.h"
#include "view/members.h"

namespace quoris::server {

namespace {

constexpr std::string_view kNoFailoverToAbort = "ERR No failover in progress.";
constexpr std::string_view kTooLateToAbort =
    "ERR FAILOVER can't be aborted, because the target may have taken over. If it is stopped, "
    "REPLICAOF NO ONE makes this server writable again";

struct FailoverArguments {
  std::optional<std::string_view> host;
  int64_t port = 0;
  FailoverRequest request;
};

// Returns an error, or an empty string.
std::string parse_failover(ContextOf<SwitchoverParts> context, FailoverArguments& parsed) {
  for (size_t i = 1; i < context.count(); ++i) {
    const std::string_view word = context.argument(i);
    const size_t left = context.count() - 1 - i;
    if (command::is(word, "TIMEOUT") && left >= 1 && parsed.request.timeout_ms == 0) {
      const auto timeout_ms = command::integer_argument(context.argument(++i));
      if (!timeout_ms) return std::string(timeout_ms.error());
      if (*timeout_ms <= 0) return "ERR FAILOVER timeout must be greater than 0";
      parsed.request.timeout_ms = static_cast<uint64_t>(*timeout_ms);
    } else if (command::is(word, "TO") && left >= 2 && !parsed.host) {
      parsed.host = context.argument(++i);
      const auto port = command::integer_argument(context.argument(++i));
      if (!port) return std::string(port.error());
      parsed.port = *port;
    } else if (command::is(word, "FORCE") && !parsed.request.is_forced) {
      parsed.request.is_forced = true;
    } else {
      return std::string(command::errors::kSyntax);
    }
  }
  return {};
}

std::string failover_role_error(SwitchoverParts& node) {
  // Outside a turn, the map may be ahead of the node's state.
  const member::Member* const cluster = node.runtime.cluster();
  if (node.failover->is_waiting() || node.failover->is_handing_over() ||
      (cluster != nullptr && switchover_in(cluster->map()))) {
    return "ERR FAILOVER already in progress.";
  }
  if (node.runtime.upstream().is_active() || (cluster != nullptr && source_in(cluster->map()))) {
    return "ERR FAILOVER is not valid when server is a replica.";
  }
  return {};
}

// Fills in the targets. Returns an error, or an empty string.
std::string admit_failover(SwitchoverParts& node, FailoverArguments& parsed) {
  constexpr const char* kNoFollowers = "ERR FAILOVER requires connected replicas.";
  FailoverRequest& request = parsed.request;
  const auto followers = node.followers->list();
  if (followers.empty()) return kNoFollowers;
  if (request.is_forced && (request.timeout_ms == 0 || !parsed.host)) {
    return "ERR FAILOVER with force option requires both a timeout and target HOST and IP.";
  }
  bool is_known = false;
  for (const FollowerStatus& follower : followers) {
    const bool is_wanted = !parsed.host || (equals_ignoring_case(follower.host, *parsed.host) &&
                                            follower.port == parsed.port);
    if (!is_wanted || follower.port == 0) continue;  // a tool announces no port
    is_known = true;
    if (follower.is_online())
      request.targets.push_back({.host = follower.host, .port = follower.port});
  }
  if (!is_known) {
    return parsed.host ? "ERR FAILOVER target HOST and PORT is not a replica." : kNoFollowers;
  }
  if (request.targets.empty()) return "ERR FAILOVER target replica is not online.";
  const std::string obstacle = switchover_obstacle(node, request.is_forced);
  return obstacle.empty() ? "" : "ERR FAILOVER can't begin: " + obstacle;
}

void abort_failover(ContextOf<SwitchoverParts> context) {
  static constexpr const char* kReason = "FAILOVER ABORT was sent";
  Failover& failover = *context.node().failover;
  if (context.node().runtime.cluster() == nullptr) {
    if (!failover.is_waiting()) {
      return context.reply().error(failover.is_handing_over() ? kTooLateToAbort
                                                              : kNoFailoverToAbort);
    }
    failover.end_attempt(kReason);
    return context.reply().ok();
  }
  if (!may_query_members(context)) return;
  // Shared by the step and its sequel, which both outlive this call.
  const auto error = std::make_shared<std::string>();
  const auto step = [error](const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    const std::optional<SourceSetting> source = source_in(map);
    *error = source && !source->handover_id.empty() ? kTooLateToAbort : kNoFailoverToAbort;
    if (switchover_in(map)) error->clear();
    if (*error == kTooLateToAbort && QUORIS_PLANTED("roles: ABORT undoes the demotion")) {
      return begin_promotion(map);
    }
    return abort_switchover(map, kReason);
  };
  change_map(context, {step}, {}, [&failover, error](const ChangeDone& done) {
    if (error->empty()) failover.end_attempt(kReason);
    done(*error);
  });
}

// Checks the targets before any write is paused, and then begins the switchover with the fit ones.
class CheckedFailover final : public Job {
 public:
  CheckedFailover(ContextOf<SwitchoverParts> context, FailoverRequest request)
      : Job(context.node().runtime, context.node().connections, context.session()),
        node_(context.node()),
        request_(std::move(request)) {
    for (const HostPort& target : std::exchange(request_.targets, {}))
      checks_.emplace_back(node_, target);
    later(0, [this] { poll(); });
  }

 private:
  static constexpr uint64_t kPollUs = 2'000;

  void poll() {
    if (client() == nullptr) return finish({});
    for (; !checks_.empty(); checks_.pop_front()) {
      const std::optional<std::string> result = checks_.front().result();
      if (!result) return later(kPollUs, [this] { poll(); });
      objection_ = *result;
      if (objection_.empty()) request_.targets.push_back(checks_.front().target());
    }
    if (request_.targets.empty()) return answer(objection_);
    if (const std::string error = failover_role_error(node_); !error.empty())
      return finish("-" + error + "\r\n");
    node_.failover->begin(request_, [self = self_.ref()](const std::string& problem) {
      if (CheckedFailover* const job = self.get()) job->answer(problem);
    });
    if (runtime().cluster() == nullptr) answer({});
  }

  void answer(const std::string& problem) {
    if (problem.empty()) return finish("+OK\r\n");
    const std::string error = "ERR FAILOVER can't begin: " + problem;
    node_.failover->note_refusal(error);
    finish("-" + error + "\r\n");
  }

  SwitchoverParts& node_;
  FailoverRequest request_;
  std::list<TargetCheck> checks_;
  std::string objection_;
  WeakSelf<CheckedFailover> self_{*this};
};

}  // namespace

void handle_failover(ContextOf<SwitchoverParts> context) {
  if (answer_foreign_sentinel(context)) return;
  if (context.count() == 2 && command::is(context.argument(1), "ABORT")) {
    return abort_failover(context);
  }
  SwitchoverParts& node = context.node();
  FailoverArguments parsed;
  std::string error = parse_failover(context, parsed);
  if (error.empty()) error = failover_role_error(node);
  if (!error.empty()) return context.reply().error(error);
  if (const std::string refusal = admit_failover(node, parsed); !refusal.empty()) {
    node.failover->note_refusal(refusal);
    return context.reply().error(refusal);
  }
  if (node.runtime.cluster() != nullptr && !may_query_members(context)) return;
  node.runtime.log().write(LogLevel::warning, "FAILOVER requested by client {}",
                           context.session().stream().peer_address());
  if (!parsed.request.is_forced && context.may_block() &&
      node.journal.last_status().header.unportable > 0) {
    return node.jobs.add(std::make_unique<CheckedFailover>(context, parsed.request));
  }
  if (node.runtime.cluster() == nullptr) {
    node.failover->begin(parsed.request);
    return context.reply().ok();
  }
  node.failover->begin(
      parsed.request, [later = LaterReply::holding(context)](const std::string& problem) {
        later.write([&problem](resp::ReplyWriter& reply) {
          return problem.empty() ? reply.ok() : reply.error("ERR FAILOVER can't begin: " + problem);
        });
      });
}

}  // namespace quoris::server

// CLUSTER PLAN, CANCEL and REBALANCE: show, cancel and pause rebalancing.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/host_identity.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_changes.h"
#include "cluster/topology/split_policy.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "monitoring/cluster_reports.h"
#include "server/exec/node_context.h"
#include "server/settings/versions.h"
#include "view/failures.h"
#include "view/map_changes.h"
#include "view/members.h"
#include "view/move_watch.h"
#include "view/node_figures.h"
#include "view/node_table.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;
using topology::ClusterMap;
using topology::MemberState;
using topology::PlacementSetting;

constexpr std::string_view kNothingToCancel =
    "ERR there is nothing to cancel: no node is leaving, and no change of a weight, a rack or the "
    "replication factor is pending";
constexpr std::string_view kBadRack =
    "ERR a rack name may contain only letters, digits, '.', '_' and '-'";
constexpr std::string_view kBadName =
    "ERR a node name may contain only letters, digits, '.', '_' and '-', and can't be only digits";
constexpr std::string_view kMayNotSample =
    "NOPERM SAMPLE shows key names, so the user must be allowed to run HOTKEYS and read all keys";
constexpr std::string_view kCannotSample =
    "ERR SAMPLE is not possible in MULTI, in a script, or before the node serves data";

std::string not_planned(std::string_view word) {
  return fmt::format(
      "ERR unknown change '{}': use JOIN, LEAVE, REMOVE, WEIGHT, RACK or REPLICATION-FACTOR. Try "
      "CLUSTER PLAN HELP.",
      word.substr(0, 128));
}

void plan_help(resp::ReplyWriter& reply) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "JOIN <node>",
      "    The node joins, or replaces the node of that name that is down.",
      "LEAVE <node>",
      "    The node leaves once its replicas have moved to other nodes.",
      "RACK <node> <rack>",
      "    The node moves to that rack.",
      "REMOVE <node>",
      "    The node fails permanently and is removed.",
      "REPLICATION-FACTOR <replicas>",
      "    The number of replicas of each key changes.",
      "SPLIT [SAMPLE <seconds>]",
      "    The cluster's one partition splits, as by CLUSTER SPLIT. Samples the traffic (default:",
      "    2 seconds), shows how much of it would cross slots, and proposes key-groups.",
      "WEIGHT <node> <weight>",
      "    The node's relative share of the data changes.",
      "Changes can be combined: CLUSTER PLAN JOIN node4 WEIGHT node4 2",
      "    This is a dry run. Without arguments it shows the current rebalancing.",
  });
  command::reply_help(reply, "CLUSTER PLAN", kLines);
}

// Applies the hypothetical changes in the arguments of CLUSTER PLAN to a copy of the map.
class Supposition {
 public:
  Supposition(const ClusterMap& map, std::span<const std::string_view> words)
      : map_(map), words_(words) {}

  // Returns the map with all changes applied, or an error for the client.
  [[nodiscard]] command::Parsed<ClusterMap> read() {
    const LogIndex version = map_.version;
    if (topology::is_splitting(map_)) topology::divide_partition(map_);
    while (next_ < words_.size()) {
      if (std::string error = suppose_next(); !error.empty()) return error;
    }
    if (topology::is_split_imminent(map_)) topology::divide_partition(map_);
    map_.version = version;
    return std::move(map_);
  }

  // These describe the argument SPLIT, once read() has returned.
  [[nodiscard]] bool names_split() const { return names_split_; }

  [[nodiscard]] std::optional<int64_t> sample_seconds() const { return sample_seconds_; }

 private:
  // The functions below that return a string return an error, or an empty string on success.
  [[nodiscard]] std::string suppose_next() {
    const std::string_view kind = words_[next_++];
    if (is(kind, "SPLIT")) return split();
    const bool is_factor = is(kind, "REPLICATION-FACTOR");
    const bool is_join = is(kind, "JOIN");
    const bool is_leave = is(kind, "LEAVE");
    const bool is_remove = is(kind, "REMOVE");
    const bool is_weight = is(kind, "WEIGHT");
    const bool is_known =
        is_factor || is_join || is_leave || is_remove || is_weight || is(kind, "RACK");
    if (!is_known) return not_planned(kind);
    if (next_ == words_.size()) return std::string(errors::kSyntax);
    if (is_factor) {
      return take_number({.kind = PlacementSetting::Kind::replication_factor},
                         topology::kReplicationFactorMax);
    }
    const std::string_view word = words_[next_++];
    if (is_join) return join(word);
    const topology::Member* member = topology::find_member(map_, word);
    if (member == nullptr) return errors::no_such_node(word);
    if (is_leave) return leave(*member);
    if (is_remove) return lose(*member);
    if (next_ == words_.size()) return std::string(errors::kSyntax);
    if (is_weight) {
      return take_number({.kind = PlacementSetting::Kind::weight, .node = member->number},
                         topology::kWeightMax);
    }
    const std::string_view rack = words_[next_++];
    if (!rack.empty() && !topology::is_name(rack)) return std::string(kBadRack);
    return apply(topology::change_to({.kind = PlacementSetting::Kind::rack,
                                      .node = member->number,
                                      .value = std::string(rack)}));
  }

  [[nodiscard]] std::string split() {
    names_split_ = true;
    if (next_ < words_.size() && is(words_[next_], "SAMPLE")) {
      if (++next_ == words_.size()) return std::string(errors::kSyntax);
      constexpr int64_t kMost = SplitPreview::kSecondsMax;
      const auto seconds =
          command::integer_argument(words_[next_++], 0, kMost, errors::not_between(0, kMost));
      if (!seconds) return seconds.error();
      sample_seconds_ = *seconds;
      // A sharded cluster's traffic shows which groups its successor needs.
      if (map_.partitions.size() > 1) return {};
    }
    const std::string obstacle = topology::split_obstacle(map_, false);
    if (!obstacle.empty()) return errors::change_refused(obstacle);
    topology::divide_partition(map_);
    return {};
  }

  // Adds a node with weight 1 and no rack; later arguments may change both. It replaces a member of
  // the same name that is down. The node is assumed to have a host of its own.
  [[nodiscard]] std::string join(std::string_view name) {
    if (!topology::is_name(name) || parse_uint64(name)) return std::string(kBadName);
    const uint64_t serial = raw(map_.next_number) + (topology::reuses_numbers(map_) ? next_ : 0);
    const std::string identity = fmt::format("{:0{}x}", serial, topology::kIdSize);
    std::string error =
        apply(topology::AddMember{.newcomer = {.identity = identity,
                                               .name = std::string(name),
                                               .addresses = {.host = std::string(name),
                                                             .client_port = 0,
                                                             .cluster_port = 1,
                                                             .announce_host = {}},
                                               .rack = {},
                                               .boot = BootNumber{1},
                                               .program = std::string(kQuorisVersion)}});
    if (!error.empty()) return error;
    const NodeNumber number = map_.find_identity(identity)->number;
    error = apply(topology::announce_host_identity(number, {.kernel = identity}));
    return error.empty() ? change_state(*map_.find(number), MemberState::up) : error;
  }

  [[nodiscard]] std::string depart(const topology::Member& member) {
    return apply(topology::SetDeparting{.member = seen(member)});
  }

  [[nodiscard]] std::string leave(const topology::Member& member) {
    if (member.departs) return {};
    const auto mark = topology::mark_leaving(map_, member.number);
    const std::string error = mark ? apply(*mark) : std::string();
    return error.empty() ? depart(member) : error;
  }

  // Removes the member as if it had failed, even if it is up.
  [[nodiscard]] std::string lose(const topology::Member& member) {
    if (member.state != MemberState::down) {
      std::string error = change_state(member, MemberState::down);
      if (!error.empty()) return error;
    }
    const auto mark = topology::mark_removed(map_, member.number);
    const std::string error = mark ? apply(*mark) : std::string();
    return error.empty() ? depart(member) : error;
  }

  [[nodiscard]] std::string take_number(PlacementSetting placement, int64_t most) {
    const auto number =
        command::integer_argument(words_[next_++], 1, most, errors::not_between(1, most));
    if (!number) return number.error();
    placement.value = fmt::to_string(*number);
    return apply(change_to(placement));
  }

  [[nodiscard]] topology::SeenMember seen(const topology::Member& member) const {
    return {.number = member.number, .boot = member.boot, .version = map_.version};
  }

  [[nodiscard]] std::string change_state(const topology::Member& member, MemberState to) {
    return apply(topology::ChangeState{
        .member = seen(member), .from = member.state, .to = to, .incarnation = member.incarnation});
  }

  [[nodiscard]] std::string apply(const topology::MapChange& change) {
    const auto version = static_cast<LogIndex>(raw(map_.version) + 1);
    const auto applied = topology::apply(map_, version, change);
    return applied ? std::string() : errors::change_refused(applied.error().message);
  }

  ClusterMap map_;
  std::span<const std::string_view> words_;
  size_t next_ = 0;
  bool names_split_ = false;
  std::optional<int64_t> sample_seconds_;
};

// Without SAMPLE, a client that can't get the traffic's fields gets the others.
void reply_to_dry_run(NodeContext& context, const Supposition& supposition, ClusterMap map,
                      PlanStatus shown) {
  const std::optional<int64_t> seconds = supposition.sample_seconds();
  if (!supposition.names_split() || seconds == 0) return write_plan(context.reply(), map, shown);
  const std::string_view refusal = !SplitPreview::is_permitted(context) ? kMayNotSample
                                   : !may_await_members(context)        ? kCannotSample
                                                                        : "";
  if (!refusal.empty())
    return seconds ? context.reply().error(refusal) : write_plan(context.reply(), map, shown);
  context.node().reports->split_preview.start(
      context, seconds.value_or(SplitPreview::kSecondsDefault),
      [after = std::move(map), plan = std::move(shown)](Fields& fields) {
        write_plan(fields, after, plan);
      });
}

}  // namespace

void handle_cluster_plan(NodeContext& context) {
  if (context.count() == 3 && is(context.argument(2), "HELP")) {
    if (clustered(context) != nullptr) plan_help(context.reply());
    return;
  }
  const member::Member* cluster = as_member(context);
  if (cluster == nullptr) return;
  const ClusterView view = cluster->view();
  PlanStatus shown = present_plan(context.node(), view);
  if (context.count() == 2) return write_plan(context.reply(), view.map(), shown);
  Supposition supposition(view.map(), context.arguments().subspan(2));
  auto supposed = supposition.read();
  if (!supposed) return context.reply().error(supposed.error());
  for (size_t i = 0; i < supposed->members.size(); ++i) {
    if (view.map().find(supposed->members[i].number) != nullptr) continue;
    shown.details.emplace(shown.details.begin() + static_cast<ptrdiff_t>(i));
  }
  shown.failures_tolerated = failures_tolerated_then(*supposed);
  shown.plan = topology::make_plan(*supposed);
  shown.losses = domain_losses_after(*supposed, shown.plan);
  shown.moves = context.node().moves->forecast(*supposed, shown.plan);
  if (topology::is_split(*supposed) && !topology::is_split(view.map())) {
    shown.split = {.state = "due", .detail = "this change splits the data, which can't be undone"};
    const std::string veto = topology::declaration_against_split(view.map(), false);
    if (!veto.empty()) shown.split->detail += "; it is refused while " + veto;
    shown.plan.awaits_split = true;
  }
  reply_to_dry_run(context, supposition, std::move(*supposed), std::move(shown));
}

void handle_cluster_cancel(NodeContext& context) {
  const member::Member* cluster = as_member(context);
  if (cluster == nullptr) return;
  std::vector<ChangeStep> steps;
  for (const NodeNumber member : topology::going_members(cluster->map())) {
    steps.push_back(depart(member, false));
  }
  for (const PlacementSetting& placement : topology::previous_placement(cluster->map())) {
    steps.emplace_back([placement](const ClusterMap& map) -> std::optional<topology::MapChange> {
      if (present_value(map, placement) == placement.value) return std::nullopt;
      return change_to(placement);
    });
  }
  if (steps.empty()) return context.reply().error(kNothingToCancel);
  // Cancel all running moves. Those that are still needed start again.
  steps.emplace_back([](const ClusterMap& map) -> std::optional<topology::MapChange> {
    topology::CancelMoves moves = topology::cancel_all_moves(map);
    if (moves.steps.empty()) return std::nullopt;
    return moves;
  });
  change_map(context, std::move(steps));
}

void handle_cluster_moves(NodeContext& context) {
  const member::Member* cluster = as_member(context);
  if (cluster == nullptr) return;
  const bool is_pause = is(context.argument(2), "PAUSE");
  if (!is_pause && !is(context.argument(2), "RESUME")) {
    return context.reply().error(errors::kSyntax);
  }
  change_map(context, {[is_pause](const ClusterMap& map) -> std::optional<topology::MapChange> {
               if (are_moves_paused(map) == is_pause) return std::nullopt;
               return topology::pause_moves(is_pause);
             }});
}

}  // namespace quoris::server

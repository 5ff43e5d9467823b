// CLUSTER SPLIT: begins an attempt to split, or joins the one under way, and waits for its end.
#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>

#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/group_fit.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "server/storage/room_meter.h"
#include "view/map_changes.h"
#include "view/members.h"

namespace quoris::server {
namespace {

constexpr uint64_t kSplitPollUs = 10'000;
// Ten seconds without a majority end the wait, as for any other change of the map.
constexpr size_t kSplitPollsWithoutMajority = 1'000;
// A minute is enough to measure the key groups among some tens of millions of keys.
constexpr size_t kSplitPollsForGroups = 6'000;
constexpr std::string_view kGroupsUnmeasured =
    "the sizes of the key groups are not known yet; try again";

// Lives while the client waits.
struct SplitWait {
  Modules& node;
  uint32_t earlier_failures = 0;
  size_t polls_without_majority = 0;
  size_t polls_for_groups = 0;
  std::shared_ptr<void> change{};
};

void poll_split(const std::weak_ptr<SplitWait>& weak, const ChangeDone& done) {
  const std::shared_ptr<SplitWait> wait = weak.lock();
  if (wait == nullptr) return;
  const member::Member& cluster = *wait->node.runtime.cluster();
  if (topology::is_split(cluster.map())) return done({});
  const topology::SplitState state = topology::split_state(cluster.map());
  if (state.failures > wait->earlier_failures) {
    return done(fmt::format("ERR the split was abandoned, because {}", state.failure));
  }
  if (!cluster.reaches_majority() && ++wait->polls_without_majority > kSplitPollsWithoutMajority) {
    return done(command::errors::change_uncertain("this node reaches no majority"));
  }
  static_cast<void>(wait->node.runtime.env().timers.schedule(
      kSplitPollUs, [weak, done] { poll_split(weak, done); }));
}

void begin_split(const std::shared_ptr<SplitWait>& wait, const ChangeDone& done) {
  const std::weak_ptr<SplitWait> weak = wait;
  // `wait` owns this step, and so outlives it.
  const auto begin = [&earlier = wait->earlier_failures](
                         const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    const topology::SplitState state = topology::split_state(map);
    earlier = state.failures;
    if (topology::is_split(map) || state.phase != topology::SplitPhase::none) return std::nullopt;
    return topology::BeginSplit{.since = state.since};
  };
  wait->change = start_map_change(
      wait->node, {begin}, [weak](const ChangeDone& ended) { poll_split(weak, ended); }, done);
}

void poll_group_fit(const std::weak_ptr<SplitWait>& weak, const ChangeDone& done) {
  const std::shared_ptr<SplitWait> wait = weak.lock();
  if (wait == nullptr) return;
  const member::Member& cluster = *wait->node.runtime.cluster();
  const topology::GroupFit fit = topology::check_group_fit(
      cluster.map(), [&cluster](NodeNumber number) { return cluster.room_of(number); });
  if (fit.is_known && fit.obstacle.empty()) return begin_split(wait, done);
  // A member that is down sends no report.
  std::string obstacle =
      fit.is_known ? fit.obstacle : topology::split_obstacle(cluster.map(), false);
  if (obstacle.empty() && ++wait->polls_for_groups > kSplitPollsForGroups)
    obstacle = kGroupsUnmeasured;
  if (!obstacle.empty()) return done(command::errors::change_refused(obstacle));
  static_cast<void>(wait->node.runtime.env().timers.schedule(
      kSplitPollUs, [weak, done] { poll_group_fit(weak, done); }));
}

}  // namespace

void handle_cluster_split(NodeContext& context) {
  const member::Member* const cluster = as_member(context);
  if (cluster == nullptr) return;
  if (topology::is_split(cluster->map())) return context.reply().ok();
  // Only a growable cluster is sure to have no member of a release that lacks these changes.
  if (!topology::is_growable(cluster->map())) {
    return context.reply().error(
        command::errors::change_refused(topology::split_obstacle(cluster->map(), false)));
  }
  if (const std::string veto = topology::declaration_against_split(cluster->map(), false);
      !veto.empty()) {
    return context.reply().error(command::errors::change_refused(veto));
  }
  for (const topology::Member& one : cluster->map().members) {
    const topology::RoomReport* const room = cluster->room_of(one.number);
    uint64_t bytes = room == nullptr ? 0 : room->split_shortage;
    if (one.number == cluster->number())
      bytes = split_shortage(context.node().runtime, context.node().storage);
    if (bytes == 0) continue;
    return context.reply().error(command::errors::change_refused(fmt::format(
        "{} lacks {} bytes of memory for the split; raise its memory-limit, or delete keys",
        one.name, bytes)));
  }
  const auto wait = std::make_shared<SplitWait>(SplitWait{.node = context.node()});
  change_map(context, {}, {}, [wait](const ChangeDone& done) { poll_group_fit(wait, done); });
}

}  // namespace quoris::server

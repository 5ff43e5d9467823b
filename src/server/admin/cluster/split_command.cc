// CLUSTER SPLIT: begins an attempt to split, or joins the one under way, and waits for its end.
#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>

#include "cluster/member/member.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "command/errors.h"
#include "server/admin/cluster/cluster_commands.h"
#include "server/admin/map/map_changes.h"
#include "server/admin/modules.h"
#include "server/exec/node_context.h"
#include "server/storage/room_meter.h"

namespace quoris::server {
namespace {

constexpr uint64_t kSplitPollUs = 10'000;
// Ten seconds without a majority end the wait, as for any other change of the map.
constexpr size_t kSplitPollsWithoutMajority = 1'000;

// Lives while the client waits.
struct SplitWait {
  Modules& node;
  uint32_t earlier_failures = 0;
  size_t polls_without_majority = 0;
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
    const uint64_t bytes = one.number == cluster->number()
                               ? split_shortage(context.node().runtime, context.node().storage)
                               : cluster->split_shortage_of(one.number);
    if (bytes == 0) continue;
    return context.reply().error(command::errors::change_refused(fmt::format(
        "{} lacks {} bytes of memory for the split; raise its memory-limit, or delete keys",
        one.name, bytes)));
  }
  const auto wait = std::make_shared<SplitWait>(SplitWait{.node = context.node()});
  const auto begin = [wait](const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    const topology::SplitState state = topology::split_state(map);
    wait->earlier_failures = state.failures;
    if (topology::is_split(map) || state.phase != topology::SplitPhase::none) return std::nullopt;
    return topology::BeginSplit{.since = state.since};
  };
  change_map(context, {begin}, {}, [wait](const ChangeDone& done) { poll_split(wait, done); });
}

}  // namespace quoris::server

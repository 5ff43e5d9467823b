// REPAIR: controls anti-entropy, which compares replicas with their primaries.
#include <fmt/format.h>

#include <array>
#include <string>
#include <string_view>

#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "server/storage/storage.h"
#include "view/cluster_view.h"

namespace quoris::server {
namespace {

constexpr std::string_view kNotReplicated = "ERR this node holds no replicas to repair";
constexpr std::string_view kNoSuchPartition = "ERR there is no such partition";

std::string led_elsewhere(const topology::ClusterMap& map, PartitionIndex partition) {
  return fmt::format(
      "ERR no repair was started: the primary of partition {} is {}; send the command to that node",
      raw(partition), name_and_address(map, map.find(partition)->primary.node));
}

// Writes an error and returns null if this node does not replicate data yet.
member::Replication* replication_of(NodeContext& context) {
  SharedData* const shared = context.node().shared_data;
  if (shared != nullptr && shared->has_begun()) return &shared->replication();
  context.reply().error(kNotReplicated);
  return nullptr;
}

void pause(NodeContext& context, bool is_paused) {
  member::Replication* const replication = replication_of(context);
  if (replication == nullptr) return;
  replication->pause_anti_entropy(is_paused);
  context.reply().ok();
}

}  // namespace

void handle_repair_now(NodeContext& context) {
  if (context.count() > 3) return context.reply().error(command::errors::kSyntax);
  if (context.count() == 2) {
    context.node().storage.durability().files().reread_now();
    if (context.node().runtime.cluster() == nullptr) return context.reply().integer(0);
  }
  member::Replication* const replication = replication_of(context);
  if (replication == nullptr) return;
  const uint16_t partitions = context.node().shared_data->partitions();
  uint64_t first = 0;
  uint64_t last = partitions - uint64_t{1};
  if (context.count() == 3) {
    const auto given = parse_uint64(context.argument(2));
    if (!given || *given > last) return context.reply().error(kNoSuchPartition);
    first = last = *given;
    const PartitionIndex partition{static_cast<uint16_t>(first)};
    const member::Member& cluster = *context.node().runtime.cluster();
    if (cluster.map().find(partition)->primary.node != cluster.number()) {
      return context.reply().error(led_elsewhere(cluster.map(), partition));
    }
  }
  size_t replicas = 0;
  for (uint64_t i = first; i <= last; ++i) {
    replicas += replication->start_anti_entropy(PartitionIndex{static_cast<uint16_t>(i)});
  }
  context.reply().integer(static_cast<int64_t>(replicas));
}

void handle_repair_pause(NodeContext& context) { pause(context, true); }

void handle_repair_resume(NodeContext& context) { pause(context, false); }

void handle_repair_status(NodeContext& context) {
  const member::Replication* const replication = replication_of(context);
  if (replication == nullptr) return;
  const member::ReplicationStatus replicas = replication->status();
  const int64_t interval = context.node().runtime.values().repair_interval_s;
  resp::ReplyWriter& reply = context.reply();
  reply.map(4);
  reply.bulk("state");
  reply.bulk(replicas.is_anti_entropy_paused ? "paused" : interval == 0 ? "off" : "running");
  reply.bulk("interval");
  reply.integer(interval);
  reply.bulk("compared");
  reply.integer(static_cast<int64_t>(replicas.total.replicas_compared));
  reply.bulk("differed");
  reply.integer(static_cast<int64_t>(replicas.total.replicas_differed));
}

void handle_repair_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "NOW [<partition>]",
      "    Starts anti-entropy for the partitions that this node leads.",
      "    Without a partition, also rereads this node's files, and rewrites damaged ones.",
      "    Returns the number of replicas that are compared.",
      "PAUSE",
      "    Pauses periodic anti-entropy for the partitions that this node leads.",
      "RESUME",
      "    Resumes periodic anti-entropy.",
      "STATUS",
      "    Shows how many replicas on this node were compared since its start, and how many",
      "    differed and were repaired.",
  });
  command::reply_help(context.reply(), "REPAIR", kLines);
}

}  // namespace quoris::server

// Settings for members that are dead or degraded.
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr std::string_view kOnDataLossNames[] = {"auto", "wait", topology::kContinueOnDataLoss};

constexpr SettingRow kHealingSettingRows[] = {
    {.name = "heal-after",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | in_map,
     .kind =
         Integer{.field = &V::heal_after_s, .low = 0, .high = topology::kHealingDelayMaxSeconds},
     .help = "Seconds that a member may be down or unfit before its replicas move to other nodes. "
             "0: only when a new node joins."},
    {.name = "forget-after",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | in_map,
     .kind =
         Integer{.field = &V::forget_after_s, .low = 0, .high = topology::kHealingDelayMaxSeconds},
     .help = "Seconds that a dead member stays listed after its replicas have moved. Writes at ANY "
             "or ONE that only it holds are then lost. 0: it stays."},
    {.name = "on-data-loss",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | in_map,
     .kind = choice<&V::on_data_loss>(kOnDataLossNames),
     .help = "What happens to keys whose replicas have mostly come back with empty disks. `wait`: "
             "they are unavailable until CLUSTER REMOVE FORCE. `continue`: they are served from "
             "what is left. `auto`: continue with an allkeys eviction policy, and wait otherwise."},
    {.name = "degraded-latency",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | in_map,
     .kind = Integer{.field = &V::degraded_latency,
                     .low = 0,
                     .high = int64_t{topology::kDegradedLatencyMaxMs}},
     .help = "Round-trip time in milliseconds from which a node is degraded, if it is also eight "
             "times slower than the majority. Other nodes take over a degraded node's partitions. "
             "0: no node is ever degraded, not even an unreachable or flapping one."},
};

}  // namespace

std::span<const SettingRow> healing_rows() { return kHealingSettingRows; }

}  // namespace quoris::server

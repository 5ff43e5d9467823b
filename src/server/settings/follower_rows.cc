// Settings of the journal, and of the followers that read it.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow kFollowerRows[] = {
    {.name = "repl-backlog-ttl",
     .group = SettingGroup::cluster,
     .flags = all_nodes,
     .kind = Integer{.field = &V::repl_backlog_ttl_s, .low = 0, .high = INT64_MAX},
     .help = "Seconds without a follower after which the journal is removed, so that writes no "
             "longer pay for it. A follower that returns later needs a full copy. 0: never."},
    {.name = "repl-backlog-disk-size",
     .group = SettingGroup::cluster,
     .flags = not_in_redis,
     .kind = MemorySize{.field = &V::repl_backlog_disk_size, .low = 0, .high = UINT64_MAX},
     .help = "Maximum bytes of the journal that are kept in files, for followers that have missed "
             "more than `repl-backlog-size`. The files are removed when the disk is almost full. "
             "0: no files."},
    {.name = "repl-timeout",
     .group = SettingGroup::cluster,
     .kind = Integer{.field = &V::repl_timeout_s, .low = 1, .high = INT32_MAX},
     .help = "Seconds after which a silent follower is disconnected."},
    {.name = "shutdown-timeout",
     .group = SettingGroup::cluster,
     .kind = Integer{.field = &V::shutdown_timeout_s, .low = 0, .high = INT32_MAX},
     .help = "Seconds for which a stopping node waits until the followers have all earlier writes. "
             "0 and `SHUTDOWN NOW` skip the wait."},
    {.name = "replica-announce-ip",
     .alias = "slave-announce-ip",
     .group = SettingGroup::cluster,
     .kind = Text{.field = &V::replica_announce_ip, .rule = Text::Rule::line},
     .help =
         "Name or address at which the `replicaof` source reaches this site, such as that of "
         "a load balancer. It applies from the link's next connection. Empty: `announce-host`."},
    {.name = "replica-announce-port",
     .alias = "slave-announce-port",
     .group = SettingGroup::cluster,
     .kind = Integer{.field = &V::replica_announce_port, .low = 0, .high = UINT16_MAX},
     .help = "Port that goes with `replica-announce-ip`. 0: this node's client port."},
};

}  // namespace

std::span<const SettingRow> follower_setting_rows() { return kFollowerRows; }

}  // namespace quoris::server

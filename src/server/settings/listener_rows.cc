// Settings for how clients reach the listeners: socket group, mapped ports, draining.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow kListenerRows[] = {
    {.name = "unixsocketgroup",
     .group = SettingGroup::network,
     .flags = immutable | only_at_start,
     .kind = Text{.field = &V::unixsocketgroup, .rule = Text::Rule::line},
     .help = "Name of the group that owns the unix socket. Empty: the group of the process."},
    {.name = "cluster-announce-port",
     .alias = "cluster-announce-client-port",
     .group = SettingGroup::network,
     .kind = Integer{.field = &V::cluster_announce_port, .low = 0, .high = 65535},
     .help = "The port that a cluster announces for this node instead of `port`. 0: `port`. Set "
             "it if a container or NAT maps the port. A change takes effect at the next start."},
    {.name = "cluster-announce-tls-port",
     .alias = "cluster-announce-client-tls-port",
     .group = SettingGroup::network,
     .flags = on_edge,
     .kind = Integer{.field = &V::cluster_announce_tls_port, .low = 0, .high = 65535},
     .help = "The port that a cluster announces for this node instead of `tls-port`. 0: "
             "`tls-port`."},
    {.name = "shutdown-drain-time",
     .group = SettingGroup::network,
     .kind = Integer{.field = &V::shutdown_drain_time_ms, .low = -1, .high = 3'600'000},
     .help = "Milliseconds for which a stopping node fails `/health/ready` but still serves "
             "clients. -1: 7 seconds on a cluster node whose `/health/ready` is polled regularly, "
             "otherwise 0. `SHUTDOWN NOW` skips the drain."},
};

}  // namespace

std::span<const SettingRow> listener_rows() { return kListenerRows; }

}  // namespace quoris::server

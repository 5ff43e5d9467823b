// Settings for how clients reach the listeners: socket group, further and mapped ports, draining.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow cluster_listener_row(std::string_view name, int64_t V::*field,
                                          std::string_view help) {
  return {.name = name,
          .group = SettingGroup::network,
          .flags = not_in_redis | immutable,
          .kind = Integer{.field = field, .low = 0, .high = 65535},
          .help = help};
}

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
    cluster_listener_row(
        "slots-port", &V::slots_port,
        "Additional port of a cluster node, for cluster-aware clients. 0: none. On this "
        "port the node behaves as with `cluster-client-mode slots`, so clients send each "
        "command straight to its primary. `port` is not affected."),
    cluster_listener_row(
        "slots-replica-port", &V::slots_replica_port,
        "Port at which clients of `slots-port` read from this node's replicas. 0: none, "
        "and `CLUSTER SLOTS` doesn't list the node as a replica. Needs `slots-port`."),
    cluster_listener_row("tls-slots-port", &V::tls_slots_port, "Like `slots-port`, with TLS."),
    cluster_listener_row("tls-slots-replica-port", &V::tls_slots_replica_port,
                         "Like `slots-replica-port`, with TLS. Needs `tls-slots-port`."),
    cluster_listener_row(
        "cluster-announce-slots-port", &V::cluster_announce_slots_port,
        "The port that clients are told instead of `slots-port`, if a container or NAT "
        "maps it. 0: `slots-port`."),
    cluster_listener_row("cluster-announce-slots-replica-port",
                         &V::cluster_announce_slots_replica_port,
                         "Like `cluster-announce-slots-port`, for `slots-replica-port`."),
    cluster_listener_row("cluster-announce-tls-slots-port", &V::cluster_announce_tls_slots_port,
                         "Like `cluster-announce-slots-port`, for `tls-slots-port`."),
    cluster_listener_row("cluster-announce-tls-slots-replica-port",
                         &V::cluster_announce_tls_slots_replica_port,
                         "Like `cluster-announce-slots-port`, for `tls-slots-replica-port`."),
    cluster_listener_row("sentinel-port", &V::sentinel_port,
                         "Port on which a cluster node behaves as a Redis Sentinel, usually 26379. "
                         "0: none. It gives no access to data. While it is set, nodes other than "
                         "the master report `role:slave`, but still accept writes."),
    cluster_listener_row("cluster-announce-sentinel-port", &V::cluster_announce_sentinel_port,
                         "Like `cluster-announce-slots-port`, for `sentinel-port`."),
    {.name = "sentinel-master-name",
     .group = SettingGroup::network,
     .flags = not_in_redis | immutable,
     .kind = Text{.field = &V::sentinel_master_name, .rule = Text::Rule::name},
     .help = "The master name that Sentinel clients ask for. Empty: `mymaster`."},
    {.name = "sentinel-password",
     .group = SettingGroup::network,
     .flags = not_in_redis | immutable | sensitive,
     .kind = Text{.field = &V::sentinel_password, .rule = Text::Rule::line},
     .help =
         "Password of `sentinel-port`, where `requirepass` and ACL users don't apply. Empty: "
         "anyone may ask for the nodes' addresses, and nobody may run `SENTINEL FAILOVER` there."},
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

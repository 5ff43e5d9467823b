// Settings for how the nodes of a cluster identify and authenticate each other.
#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr SettingRow kSecretRows[] = {
    {.name = "cluster-secret",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | immutable | sensitive,
     .kind = Text{.field = &V::cluster_secret, .rule = Text::Rule::line},
     .help = "Shared secret with which nodes authenticate each other; it is never sent. Empty: "
             "nodes connect only over loopback. `none`: any machine may join. `ps` shows a flag "
             "briefly, so "
             "prefer the config file or `QUORIS_CLUSTER_SECRET`. The secret is saved in the data "
             "directory."},
    {.name = "cluster-secret-alternate",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | immutable | sensitive,
     .kind = Text{.field = &V::cluster_secret_alternate, .rule = Text::Rule::line},
     .help = "A second secret that this node accepts from other nodes, for changing "
             "`cluster-secret` one node at a time. `none` accepts nodes without a secret. It is "
             "not saved in the data directory. Empty: only `cluster-secret` is accepted."},
    {.name = "host-id",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | immutable,
     .kind = Text{.field = &V::host_id, .rule = Text::Rule::host},
     .help = "Name of the machine that this node runs on. Replicas and voters are spread over "
             "hosts, so a change may start rebalancing. Set it in containers, and in virtual "
             "machines that share hardware. Empty: placement takes nodes with the same address "
             "for one host."},
};

}  // namespace

std::span<const SettingRow> secret_rows() { return kSecretRows; }

}  // namespace quoris::server

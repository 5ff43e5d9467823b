// Settings of commands that span nodes, and of requests that time out.
#include "server/settings/setting_row.h"
#include "server/settings/special_settings.h"

namespace quoris::server {
namespace {

using V = SettingValues;

constexpr std::string_view kAtomicCommands[] = {"no", "writes", "yes", "never"};
constexpr std::string_view kStrictOrders[] = {"auto", "yes", "no"};
constexpr std::string_view kDisconnectOnLossNames[] = {"auto", "yes", "no"};

constexpr SettingRow kTransactionSettingRows[] = {
    {.name = "atomic-multi-key-commands",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | all_nodes,
     .kind = choice<&V::atomic_multi_key_commands>(kAtomicCommands),
     .help =
         "Which commands on several partitions run as transactions, which are atomic but don't "
         "scale with the number of nodes. `writes`: MSET, DEL and UNLINK at QUORUM and above. "
         "`yes`: also MGET, EXISTS, KEYS, DBSIZE, FLUSHDB and similar commands, at every level. "
         "`no`: none. `never`: none, and MGET, EXISTS and TOUCH need not show a single moment, "
         "which suits caches. KEYS and flushes are also transactions with strict order."},
    {.name = "key-groups",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | in_map | multi_word | adds_up,
     .kind = Custom{.parse = &special::parse_key_groups,
                    .format = &special::format_key_groups,
                    .lines = &special::key_groups_lines,
                    .allowed = "up to 32 prefixes, such as `bull:*: queue,retry`"},
     .help = "Prefixes of keys that share a slot as if they had a hash tag, so that their scripts "
             "and transactions scale in a sharded cluster. The "
             "[groups](sharding.md#key-groups) are fixed at the split, or when a sharded cluster "
             "is created. They exclude slots ports and the client mode `slots`."},
    {.name = "strict-order",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | in_map,
     .kind = choice<&V::strict_order>(kStrictOrders),
     .help = "Gives new connections to a sharded cluster the order and atomicity of one Redis. "
             "`auto`: at QUORUM and above, except in client mode `slots`. `yes`: always, so "
             "without hints. `no`: [relaxed order](sharding.md#relaxed-order), in which pipelined "
             "writes scale with the nodes. A user's rule `strict-order=` and `CONSISTENCY ORDER` "
             "override it."},
    {.name = "replica-reads",
     .group = SettingGroup::cluster,
     .flags = not_in_redis,
     .kind = YesNo{&V::replica_reads},
     .help = "`yes`: this node answers reads from its own replicas, after a round trip that keeps "
             "them linearizable. `no`: it sends all reads to their primaries."},
    {.name = "request-timeout",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | all_nodes,
     .kind = Integer{.field = &V::request_timeout_ms, .low = 1'500, .high = 30'000},
     .help = "Milliseconds that a command waits without progress for a primary or a quorum before "
             "it fails. A transaction across partitions waits 2 s longer, and disks whose fsyncs "
             "take over 50 ms add up to 3.8 s. Below the default, "
             "clients may see errors during a failover. Set it on all nodes, with `CLUSTER CONFIG "
             "SET`, and keep it below the timeout of your clients."},
    {.name = "transaction-size-limit",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | all_nodes,
     .kind = MemorySize{.field = &V::transaction_size_limit, .low = kMiB, .high = 400 * kMiB},
     .help =
         "Maximum bytes that a transaction across partitions may write, or fetch from other "
         "nodes. The highest setting is `400mb`. A transaction that writes more fails and has no "
         "effect; a command in one slot, MGET, DEL and UNLINK are exempt. One that would fetch "
         "more waits until its partitions have moved to the node "
         "that runs these transactions (the sequencer). That node also caches fetched values up "
         "to this size."},
    {.name = "close-on-uncertain",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | all_nodes,
     .kind = YesNo{&V::close_on_uncertain},
     .help = "Closes the client's connection instead of replying `-UNCERTAIN`. To the client, "
             "this looks like a Redis crash. Most libraries then reconnect. If they also retry, "
             "a write may run twice."},
    {.name = "pubsub-counts-cluster",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | all_nodes,
     .kind = YesNo{&V::pubsub_counts_cluster},
     .help =
         "`yes`: PUBSUB and the reply of PUBLISH cover the subscribers of all nodes. `no`: only "
         "those of the connected node, as always in `cluster-client-mode slots`. Use `no` for "
         "a client that adds up the counts of all nodes without sending READONLY."},
    {.name = "pubsub-disconnect-on-loss",
     .group = SettingGroup::cluster,
     .flags = not_in_redis | all_nodes,
     .kind = choice<&V::pubsub_disconnect_on_loss>(kDisconnectOnLossNames),
     .help = "Disconnects this node's subscribers when a failed node or link may have lost their "
             "messages. Libraries then resubscribe, and reread what they wait for. Subscribers "
             "that read at ANY stay connected. `auto` means `yes`."},
};

}  // namespace

std::span<const SettingRow> sequencer_rows() { return kTransactionSettingRows; }

}  // namespace quoris::server

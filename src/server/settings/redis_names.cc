#include "server/settings/redis_names.h"

#include <algorithm>

#include "base/text.h"

namespace quoris::server {
namespace {

// Sorted. A test asks redis-server whether any is missing.
constexpr std::string_view kRedisOnly[] = {
    "active-defrag-cycle-min",
    "active-defrag-max-scan-fields",
    "active-defrag-threshold-upper",
    "active-expire-effort",
    "activerehashing",
    "always-show-logo",
    "aof-disable-auto-gc",
    "aof-load-truncated",
    "aof-rewrite-incremental-fsync",
    "aof-timestamp-enabled",
    "aof-use-rdb-preamble",
    "aof_rewrite_cpulist",
    "appenddirname",
    "appendfilename",
    "bgsave_cpulist",
    "bind-source-addr",
    "bio_cpulist",
    "cluster-allow-pubsubshard-when-down",
    "cluster-allow-reads-when-down",
    "cluster-allow-replica-migration",
    "cluster-announce-bus-port",
    "cluster-announce-hostname",
    "cluster-announce-ip",
    "cluster-config-file",
    "cluster-enabled",
    "cluster-link-sendbuf-limit",
    "cluster-migration-barrier",
    "cluster-node-timeout",
    "cluster-preferred-endpoint-type",
    "cluster-replica-no-failover",
    "cluster-replica-validity-factor",
    "cluster-require-full-coverage",
    "cluster-slave-no-failover",
    "cluster-slave-validity-factor",
    "crash-log-enabled",
    "crash-memcheck-enabled",
    "dbfilename",
    "dynamic-hz",
    "enable-module-command",
    "enable-protected-configs",
    "ignore-warnings",
    "io-threads",
    "io-threads-do-reads",
    "jemalloc-bg-thread",
    "list-max-ziplist-entries",
    "list-max-ziplist-value",
    "loadmodule",
    "no-appendfsync-on-rewrite",
    "oom-score-adj",
    "oom-score-adj-values",
    "proc-title-template",
    "propagation-error-behavior",
    "rdb-del-sync-files",
    "rdb-save-incremental-fsync",
    "rdbchecksum",
    "rdbcompression",
    "repl-disable-tcp-nodelay",
    "repl-diskless-load",
    "repl-diskless-sync",
    "repl-diskless-sync-delay",
    "repl-diskless-sync-max-replicas",
    "repl-ping-replica-period",
    "repl-ping-slave-period",
    "replica-announced",
    "replica-ignore-disk-write-errors",
    "replica-ignore-maxmemory",
    "replica-lazy-flush",
    "replica-priority",
    "sanitize-dump-payload",
    "server_cpulist",
    "set-proc-title",
    "shutdown-on-sigint",
    "shutdown-on-sigterm",
    "slave-ignore-maxmemory",
    "slave-lazy-flush",
    "slave-priority",
    "socket-mark-id",
};
static_assert(std::ranges::is_sorted(kRedisOnly));

// Settings of Redis 7.2 to 8.12 that change nothing here. `preload-file` and
// `tls-expected-peer-name` stay unknown, because ignoring them would load or trust something else.
constexpr std::string_view kLater[] = {
    "aof-load-corrupt-tail-max-size",
    "aof-rewrite-cpulist",
    "array-slice-size",
    "array-sparse-kmax",
    "array-sparse-kmin",
    "backup-sealed-ttl",
    "backupdirname",
    "bgsave-cpulist",
    "bio-cpulist",
    "bitmap-default-roaring",
    "cluster-announce-human-nodename",
    "cluster-compatibility-sample-ratio",
    "cluster-slot-migration-handoff-max-lag-bytes",
    "cluster-slot-migration-write-pause-timeout",
    "cluster-slot-stats-enabled",
    "hash-max-template-entries",
    "hash-min-template-entries",
    "hash-rdb-load-max-template-entries",
    "hash-rdb-load-min-template-entries",
    "hash-rdb-load-template-disassembly-threshold",
    "hide-user-data-from-log",
    "key-memory-histograms",
    "locale-collate",
    "lookahead",
    "max-new-connections-per-cycle",
    "max-new-tls-connections-per-cycle",
    "repl-compression",
    "repl-compression-io-thread",
    "repl-compression-max-latency",
    "replica-full-sync-buffer-limit",
    "server-cpulist",
    "slowlog-entry-max-argc",
    "slowlog-entry-max-string-len",
    "vset-force-single-threaded-execution",
};
static_assert(std::ranges::is_sorted(kLater));

// Further settings of Valkey 8 and 9, including hidden ones. Ignoring them grants no access.
constexpr std::string_view kValkey[] = {
    "active-defrag-cycle-us",
    "bgsave-default-method",
    "cluster-announce-client-ipv4",
    "cluster-announce-client-ipv6",
    "cluster-blacklist-ttl",
    "cluster-config-save-behavior",
    "cluster-databases",
    "cluster-manual-failover-timeout",
    "cluster-message-gossip-perc",
    "cluster-ping-interval",
    "cluster-slot-migration-log-max-len",
    "debug-context",
    "dual-channel-replication-enabled",
    "enable-debug-assert",
    "events-per-io-thread",
    "extended-redis-compatibility",
    "forkless-infrastructure-enabled",
    "forkless-policy",
    "hash-seed",
    "hotkeys-sampling-percentage",
    "hotkeys-top-k",
    "hotkeys-window-seconds",
    "import-mode",
    "io-threads-always-active",
    "key-load-delay",
    "loading-process-events-interval-bytes",
    "log-format",
    "log-timestamp-format",
    "lua-enable-deprecated-api",
    "lua-enable-insecure-api",
    "lua-replicate-commands",
    "maxclients-reserved",
    "min-io-threads-avoid-copy-reply",
    "min-string-size-avoid-copy-reply",
    "min-string-size-avoid-copy-reply-threaded",
    "mptcp",
    "prefetch-batch-max-size",
    "priority-subnets",
    "rdb-key-save-delay",
    "rdb-version-check",
    "rdma-bind",
    "rdma-completion-vector",
    "rdma-port",
    "rdma-rx-size",
    "repl-mptcp",
    "repl-throttling-enabled",
    "slot-migration-max-failover-repl-bytes",
    "use-exit-on-panic",
    "watchdog-period",
};
static_assert(std::ranges::is_sorted(kValkey));

// Fixed after the start, in Redis too.
constexpr std::string_view kFixed[] = {
    "aof-rewrite-cpulist", "bgsave-cpulist",        "bio-cpulist",
    "server-cpulist",      "always-show-logo",      "aof_rewrite_cpulist",
    "appenddirname",       "appendfilename",        "backupdirname",
    "bgsave_cpulist",      "bio_cpulist",           "cluster-config-file",
    "cluster-enabled",     "enable-module-command", "enable-protected-configs",
    "io-threads",          "io-threads-do-reads",   "rdbchecksum",
    "server_cpulist",      "set-proc-title",        "socket-mark-id",
};

// Only a config file has them.
constexpr std::string_view kFileOnly[] = {"list-max-ziplist-entries", "list-max-ziplist-value",
                                          "loadmodule"};

struct Instead {
  std::string_view name;
  std::string_view use;
};

constexpr std::string_view kJoin = "use cluster-port to create a cluster, and seed to join one";

constexpr Instead kInstead[] = {
    {"cluster-announce-bus-port", "other nodes connect to cluster-port"},
    {"cluster-announce-hostname", "see announce-host"},
    {"cluster-announce-ip", "see announce-host"},
    {"cluster-enabled", kJoin},
    {"io-threads",
     "a node runs its commands on one thread. To use more cores, run several nodes on this "
     "machine; see \"Several nodes per host\" in docs/install.md"},
};
static_assert(std::ranges::all_of(kInstead, [](const Instead& each) {
  return std::ranges::binary_search(kRedisOnly, each.name);
}));

// Those that change what a file means: who wrote them relies on them, unless they are off.
struct Meant {
  std::string_view name;
  std::string_view off;  // the words that say so; empty: there are none, or they are ""
};

constexpr Meant kMeant[] = {
    {"cluster-announce-bus-port", "0"},
    {"cluster-announce-hostname", ""},
    {"cluster-announce-ip", ""},
    {"cluster-enabled", "no"},
    {"loadmodule", ""},
    {"shutdown-on-sigint", "default"},
    {"shutdown-on-sigterm", "default"},
    {"socket-mark-id", "0"},
};
static_assert(std::ranges::all_of(kMeant, [](const Meant& each) {
  return std::ranges::binary_search(kRedisOnly, each.name);
}));

}  // namespace

bool changes_nothing_here(std::string_view name, std::span<const std::string> words) {
  if (words.empty() || !is_redis_only_setting(name)) return false;
  const auto meant = std::ranges::find(kMeant, to_lower(name), &Meant::name);
  if (meant == std::end(kMeant)) return true;
  std::string said;
  for (const std::string& word : words) said += (said.empty() ? "" : " ") + to_lower(word);
  return said == meant->off;
}

ConfigSet config_set_in_redis(std::string_view name) {
  const std::string known = to_lower(name);
  if (known == "dbfilename") return ConfigSet::refuses_protected;
  if (std::ranges::find(kFixed, known) != std::end(kFixed)) return ConfigSet::refuses_fixed;
  const bool is_file_only = std::ranges::find(kFileOnly, known) != std::end(kFileOnly) ||
                            std::ranges::binary_search(kValkey, known);
  return is_file_only ? ConfigSet::does_not_know : ConfigSet::takes;
}

std::string newer_redis_name(std::string_view name) {
  constexpr std::string_view kOld = "slave";
  std::string newer = to_lower(name);
  if (const size_t at = newer.find(kOld); at != std::string::npos) {
    newer.replace(at, kOld.size(), "replica");
  }
  return newer;
}

bool is_redis_only_setting(std::string_view name) {
  const std::string known = to_lower(name);
  return std::ranges::binary_search(kRedisOnly, known) ||
         std::ranges::binary_search(kLater, known) || std::ranges::binary_search(kValkey, known);
}

std::string_view instead_of_redis_setting(std::string_view name) {
  const auto found = std::ranges::find(kInstead, to_lower(name), &Instead::name);
  return found == std::end(kInstead) ? std::string_view() : found->use;
}

}  // namespace quoris::server

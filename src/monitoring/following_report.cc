#include "monitoring/following_report.h"

#include <algorithm>
#include <array>
#include <map>
#include <string>

#include "base/text.h"
#include "monitoring/metric_writer.h"
#include "monitoring/parts.h"
#include "monitoring/scrape.h"
#include "monitoring/verdict/verdict.h"
#include "sites/followers/followers.h"
#include "sites/journal/disk_backlog.h"
#include "sites/replicaof/replicaof.h"

namespace quoris::server {
namespace {

std::string follower_address(const FollowerStatus& follower) {
  return format_host_port({.host = follower.host, .port = follower.port});
}

uint64_t follower_lag_bytes(MonitoringParts& node, const FollowerStatus& follower) {
  const uint64_t end = node.journal.last_status().end;
  return end - std::min(end, follower.acknowledged);
}

uint64_t follower_silence_s(MonitoringParts& /*node*/, const FollowerStatus& follower) {
  return follower.silent_s;
}

// Tools on one host share an address. Labels must be unique, so the worst of them counts.
template <uint64_t (*kMeasure)(MonitoringParts&, const FollowerStatus&)>
void write_follower_samples(const Scrape& scrape, MetricWriter& out) {
  std::map<std::string, uint64_t> worst;
  for (const FollowerStatus& follower : scrape.node.followers->list()) {
    if (!follower.is_online()) continue;
    uint64_t& value = worst[follower_address(follower)];
    value = std::max(value, kMeasure(scrape.node, follower));
  }
  for (const auto& [address, value] : worst) out.add({{"follower", address}}, as_number(value));
}

void write_standby_lag(const Scrape& scrape, MetricWriter& out) {
  if (!scrape.node.replicaof.is_active()) return;
  const int64_t lag_ms = scrape.node.replicaof.status().lag_ms;
  if (lag_ms >= 0) out.add(as_seconds(lag_ms * kUsPerMs));
}

void write_remote_lag(const Scrape& scrape, MetricWriter& out) {
  if (const auto lag_s = scrape.node.followers->worst_backup_report().remote_lag_s)
    out.add(as_number(*lag_s));
}

void add_backup_conditions(MonitoringParts& node, Verdict& verdict) {
  constexpr uint64_t kRemoteLagMaxS = 120;
  for (const BackupStatus& backup : node.followers->backups().list()) {
    const std::string detail =
        fmt::format("the backup {} is {}", quote_for_display(backup.name), backup.describe());
    if (backup.is_stopped) {
      verdict.add(Condition::backup_stopped, detail);
    } else if (backup.awaits_upload) {
      verdict.add(Condition::backup_not_restorable, detail);
    } else if (backup.has_remote && backup.restorable_s > kRemoteLagMaxS) {
      verdict.add(Condition::backup_remote_lagging, detail);
    }
  }
}

void write_backups_status(MonitoringParts& node, JsonWriter& out) {
  out.name("backups");
  out.begin_array();
  for (const BackupStatus& backup : node.followers->backups().list()) {
    out.begin_object();
    out.text("name", backup.name);
    out.boolean("stopped", backup.is_stopped);
    out.name("restorable_s");
    backup.restorable_s ? out.number(*backup.restorable_s) : out.null();
    out.end_object();
  }
  out.end_array();
}

constexpr auto kFollowingMetrics = std::to_array<Metric>({
    {.name = "quoris_followers",
     .help = "Servers and backups that follow this node or its cluster.",
     .value = [](const Scrape& scrape) { return as_number(scrape.node.followers->list().size()); }},
    {.name = "quoris_follower_lag_bytes",
     .help = "Bytes of the replication stream that a follower has not acknowledged.",
     .write = &write_follower_samples<&follower_lag_bytes>},
    {.name = "quoris_follower_silence_seconds",
     .help = "Time since a follower's last acknowledgement.",
     .write = &write_follower_samples<&follower_silence_s>},
    {.name = "quoris_follower_full_syncs_total",
     .kind = MetricKind::counter,
     .help = "Full syncs that this node has served.",
     .value =
         [](const Scrape& scrape) { return as_number(scrape.node.followers->stats().full_syncs); }},
    {.name = "quoris_backup_remote_lag_seconds",
     .help = "Age of the newest state in the remote of a backup that follows this node.",
     .write = &write_remote_lag},
    {.name = "quoris_disk_backlog_bytes",
     .help = "Size of this node's files for followers that fall behind.",
     .value =
         [](const Scrape& scrape) {
           return as_number(scrape.node.disk_backlog->extent().disk_bytes);
         }},
    {.name = "quoris_disk_backlog_seconds",
     .help = "Age of the oldest byte in this node's disk backlog.",
     .value =
         [](const Scrape& scrape) { return as_number(scrape.node.disk_backlog->retained_s()); }},
    {.name = "quoris_standby_lag_seconds",
     .help = "Age of the last applied heartbeat of a Quoris source, which sends one each second.",
     .write = &write_standby_lag},
    {.name = "quoris_standby_needs_operator",
     .help = "Whether the REPLICAOF link has stopped until an operator acts.",
     .value =
         [](const Scrape& scrape) {
           const Replicaof& replicaof = scrape.node.replicaof;
           return as_number(replicaof.is_active() && replicaof.status().needs_operator);
         }},
});

}  // namespace

std::span<const Metric> following_metrics() { return kFollowingMetrics; }

void add_follower_conditions(MonitoringParts& node, Verdict& verdict) {
  constexpr uint64_t kSilenceMaxS = 10;
  constexpr uint64_t kLagMaxMiB = 256;
  add_backup_conditions(node, verdict);
  for (const FollowerStatus& follower : node.followers->list()) {
    if (!follower.is_online()) continue;
    if (follower.silent_s > kSilenceMaxS) {
      verdict.add(Condition::follower_silent,
                  fmt::format("the follower {} has been silent for {} s", follower.label(),
                              follower.silent_s));
    }
    if (const uint64_t lag = follower_lag_bytes(node, follower) / kMiB; lag > kLagMaxMiB) {
      verdict.add(Condition::follower_lagging,
                  fmt::format("the follower {} is {} MiB behind", follower.label(), lag));
    }
  }
}

void write_following_status(MonitoringParts& node, JsonWriter& out) {
  write_backups_status(node, out);
  out.name("followers");
  out.begin_array();
  for (const FollowerStatus& follower : node.followers->list()) {
    out.begin_object();
    out.name("name");
    follower.name.empty() ? out.null() : out.text(follower.name);
    out.text("address", follower_address(follower));
    out.text("state", follower.state_name());
    out.number("silent_s", follower.silent_s);
    out.name("lag_bytes");
    follower.is_online() ? out.number(follower_lag_bytes(node, follower)) : out.null();
    out.name("remote_lag_s");
    follower.remote_lag_s ? out.number(*follower.remote_lag_s) : out.null();
    out.boolean("awaits_upload", follower.awaits_upload);
    out.name("backup");
    follower.backup.empty() ? out.null() : out.text(follower.backup);
    out.end_object();
  }
  out.end_array();
  out.name("source");
  if (!node.replicaof.knows_status()) return out.null();
  const SourceStatus link = node.replicaof.status();
  out.begin_object();
  out.text("address", format_host_port(node.replicaof.source_address()));
  out.text("state", link.phase_name());
  out.text("problem", link.problem);
  out.boolean("needs_operator", link.needs_operator);
  out.name("lag_ms");
  link.lag_ms >= 0 ? out.number(link.lag_ms) : out.null();
  out.end_object();
}

}  // namespace quoris::server

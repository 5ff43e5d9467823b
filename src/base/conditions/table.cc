#include "base/conditions/table.h"

#include <algorithm>
#include <array>

#include "base/assert.h"

namespace quoris {

namespace {

constexpr auto kConditionRows = std::to_array<ConditionRow>({
    {.id = Condition::directory_copied,
     .name = "directory-copied",
     .severity = Severity::critical,
     .is_unready = true,
     .is_unavailable = true,
     .cause = "the data directory is a copy of another member's",
     .remedy = "Stop this node. To make a separate cluster from the copy, run `quoris recover "
               "--new-cluster`."},
    {.id = Condition::files_damaged,
     .name = "files-damaged",
     .severity = Severity::critical,
     .is_unready = true,
     .is_unavailable = true,
     .cause = "the node's files are damaged",
     .remedy = "The node refills from its peers if they have a majority. Otherwise run `quoris "
               "check --repair` or `quoris recover`."},
    {.id = Condition::joining,
     .name = "joining",
     .severity = Severity::warning,
     .is_unready = true,
     .is_unavailable = true,
     .cause = "this node has not joined a cluster yet",
     .remedy = "Check the seeds, the cluster port and the secret. The node's log has the reason."},
    {.id = Condition::disks_full,
     .name = "disks-full",
     .severity = Severity::critical,
     .scope = ConditionScope::cluster,
     .cause = "a majority of the replicas lacks disk space, so writes get -MISCONF",
     .remedy = "Enlarge the volumes, or delete keys."},
    {.id = Condition::disk_full,
     .name = "disk-full",
     .severity = Severity::critical,
     .cause = "the node's disk is full",
     .remedy = "Enlarge the volume, or delete keys."},
    {.id = Condition::disk_low,
     .name = "disk-low",
     .severity = Severity::warning,
     .cause = "the node's disk is nearly full",
     .remedy = "Enlarge the volume, or delete keys while a snapshot still fits."},
    {.id = Condition::replicas_not_in_sync,
     .name = "replicas-not-in-sync",
     .severity = Severity::warning,
     .is_unready = true,
     .cause = "the replicas of this node are not in sync yet",
     .remedy = "Wait. `CLUSTER PLAN` shows the progress."},
    {.id = Condition::newcomer_waiting,
     .name = "newcomer-waiting",
     .severity = Severity::warning,
     .is_unready = true,
     .cause = "this node is new, and the cluster is not whole yet",
     .remedy = "Wait, and stop no other node. The other conditions say what is missing."},
    {.id = Condition::heal_blocked,
     .name = "heal-blocked",
     .severity = Severity::warning,
     .scope = ConditionScope::cluster,
     .cause = "the replicas of a dead member can't be moved",
     .remedy = "Start the member again, or add a node."},
    {.id = Condition::member_vacated,
     .name = "member-vacated",
     .severity = Severity::notice,
     .scope = ConditionScope::cluster,
     .cause = "a dead member's replicas have moved to other nodes",
     .remedy = "Start the member again, or wait for `forget-after`."},
    {.id = Condition::healing_off,
     .name = "healing-off",
     .severity = Severity::notice,
     .scope = ConditionScope::cluster,
     .cause = "this upgraded cluster doesn't replace dead members by itself",
     .remedy = "Set `heal-after` and `forget-after`."},
    {.id = Condition::follower_silent,
     .name = "follower-silent",
     .severity = Severity::notice,
     .cause = "a follower has been silent for more than 10 s",
     .remedy = "Check the follower and the network."},
    {.id = Condition::setting_pending,
     .name = "setting-pending",
     .severity = Severity::warning,
     .scope = ConditionScope::cluster,
     .cause = "a declared setting is not in effect yet",
     .remedy = "Declare the same value on all nodes, or set it by command."},
    {.id = Condition::setting_overridden,
     .name = "setting-overridden",
     .severity = Severity::notice,
     .scope = ConditionScope::cluster,
     .cause = "a command has overridden a declared setting",
     .remedy = "Update the declaration, or set the declared value again."},
    {.id = Condition::certificate_expired,
     .name = "certificate-expired",
     .severity = Severity::critical,
     .cause = "a TLS certificate has expired",
     .remedy = "Replace the certificate's file."},
});

}  // namespace

std::span<const ConditionRow> condition_rows() { return kConditionRows; }

const ConditionRow& condition_row(Condition condition) {
  const auto* const row = std::ranges::find(kConditionRows, condition, &ConditionRow::id);
  QUORIS_ASSERT(row != kConditionRows.end());
  return *row;
}

const ConditionRow* find_condition(std::string_view name) {
  const auto* const row = std::ranges::find(kConditionRows, name, &ConditionRow::name);
  return row == kConditionRows.end() ? nullptr : row;
}

std::string_view severity_name(Severity severity) {
  if (severity == Severity::notice) return "notice";
  return severity == Severity::warning ? "warning" : "critical";
}

}  // namespace quoris

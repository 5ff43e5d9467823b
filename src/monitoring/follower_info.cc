#include "monitoring/follower_info.h"

#include <string>

#include "base/text.h"
#include "monitoring/parts.h"
#include "server/stats/info_writer.h"
#include "sites/followers/followers.h"
#include "sites/journal/disk_backlog.h"
#include "sites/journal/journal_client.h"
#include "sites/replicaof/replicaof.h"

namespace quoris::server {

namespace {

void write_backup_fields(const KnownBackups& backups, InfoWriter& out) {
  size_t index = 0;
  for (const BackupStatus& backup : backups.list()) {
    // Clients split a value that has a '='.
    std::string name = quote_for_display(backup.name);
    for (size_t at = name.find('='); at != std::string::npos; at = name.find('=', at))
      name.replace(at, 1, "\\x3d");
    out.line("backup{}_name:{}", index, name);
    out.line("backup{}_state:{}", index++, backup.describe());
  }
  const std::string restored_from = backups.record().restored_from;
  if (!restored_from.empty()) out.add("restored_from", restored_from);
}

}  // namespace

void write_journal_fields(MonitoringParts& node, uint64_t own_offset, InfoWriter& out) {
  write_backup_fields(node.followers->backups(), out);
  constexpr std::string_view kNoId = "0000000000000000000000000000000000000000";
  const store::JournalStatus journal = node.journal.last_status();
  const SourceStatus link = node.replicaof.status();
  // As in Redis, a standby shows what it has applied.
  const bool shows_link = node.replicaof.is_active() && !link.replication_id.empty();
  const std::string& id = shows_link ? link.replication_id : journal.header.id;
  const store::FormerJournalId previous = journal.previous();
  out.add("master_replid", id.empty() ? node.runtime.run_id() : id);
  out.add("master_replid2", previous.id.empty() ? kNoId : std::string_view(previous.id));
  out.add("master_repl_offset", shows_link ? link.applied_offset : own_offset);
  out.add("second_repl_offset", previous.id.empty() ? -1 : static_cast<int64_t>(previous.end) + 1);
  out.add("repl_backlog_active", journal.is_on() ? 1 : 0);
  out.add("repl_backlog_size", node.runtime.values().repl_backlog_size);
  out.add("repl_backlog_first_byte_offset", journal.is_on() ? journal.first + 1 : 0);
  out.add("repl_backlog_histlen", journal.end - journal.first);
  if (!journal.is_on()) return;
  out.add("repl_unportable_commands", journal.header.unportable);
  const DiskBacklog::Extent& files = node.disk_backlog->extent();
  out.add("repl_backlog_disk_first_byte_offset", files.id.empty() ? 0 : files.first + 1);
  out.add("repl_backlog_disk_histlen", files.end - files.first);
  out.add("repl_backlog_disk_bytes", files.disk_bytes);
  out.add("repl_backlog_disk_seconds", node.disk_backlog->retained_s());
}

}  // namespace quoris::server

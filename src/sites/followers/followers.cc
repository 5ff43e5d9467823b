#include "sites/followers/followers.h"

#include <algorithm>

#include "base/units.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"
#include "server/storage/indexing.h"
#include "server/storage/storage.h"

namespace quoris::server {

Followers::Followers(const FullCopies::Parts& parts, Connections& connections, const Rights& rights)
    : storage_(parts.storage),
      copies_(parts,
              [this] {
                for (auto& [id, follower] : followers_) follower.on_copy_progress();
              }),
      parts_{.runtime = parts.runtime,
             .connections = connections,
             .journal = parts.journal,
             .rights = rights,
             .copies = copies_,
             .stats = stats_},
      reports_(parts.runtime),
      backups_(parts.runtime, parts.storage) {}

FollowerHandshake& Followers::handshake(const Session& session) {
  return handshakes_[session.id()];
}

void Followers::add(Session& session, std::string_view id, int64_t next_byte) {
  if (session.is_follower) return;
  const auto refuse = [&session](std::string_view reply) {
    session.out().append(reply);
    session.close_after_reply();
  };
  if (session.is_subscribed()) return refuse("-ERR a subscriber can't become a follower\r\n");
  if (followers_.size() == kFollowersMax) {
    return refuse("-NOMASTERLINK this node has too many followers\r\n");
  }
  session.is_follower = true;
  session.no_evict = true;
  // A reply or a push message would become a part of the stream.
  session.reply_mode = ReplyMode::off;
  session.protocol = resp::Protocol::resp2;
  followers_.try_emplace(session.id(), parts_, session, handshake(session))
      .first->second.start(id, next_byte);
}

void Followers::acknowledge(const Session& session, uint64_t offset) {
  const auto found = followers_.find(session.id());
  if (found == followers_.end()) return;
  found->second.acknowledge(offset);
  // A FAILOVER at another node may be waiting for this offset.
  if (parts_.runtime.is_paused()) reports_.publish(own());
}

void Followers::forget(const Session& session) {
  handshakes_.erase(session.id());
  followers_.erase(session.id());
  backup_reports_.erase(session.id());
}

void Followers::tick() {
  for (auto& [id, follower] : followers_) {
    follower.tick(storage_.limits().journal_lag / followers_.size());
  }
  copies_.tick();
  reports_.publish(own());
  if (backups_.is_due()) backups_.update(list());
}

std::vector<FollowerStatus> Followers::own() const {
  std::vector<FollowerStatus> statuses;
  for (const auto& [id, follower] : followers_) {
    if (follower.is_closing()) continue;
    statuses.push_back(follower.status());
    const auto report = backup_reports_.find(id);
    if (report == backup_reports_.end()) continue;
    FollowerStatus& status = statuses.back();
    status.remote_lag_s = report->second.remote_lag_s;
    status.awaits_upload = report->second.awaits_upload;
    status.local_lag_s = report->second.local_lag_s;
    status.backup = handshakes_.at(id).remote;
    if (status.backup.empty()) status.backup = status.name.empty() ? status.host : status.name;
    status.backup.resize(std::min(status.backup.size(), kNameBytesMax));
  }
  return statuses;
}

void Followers::note_refusing_backup() {
  // Between two retries here, the backup may time out at the addresses of its former source.
  constexpr uint64_t kRetryGapMaxNs = uint64_t{180} * kNsPerSecond;
  refused_until_ns_ = parts_.runtime.env().clock.monotonic_ns() + kRetryGapMaxNs;
}

bool Followers::has_refusing_backup() const {
  return refused_until_ns_ != 0 && parts_.runtime.env().clock.monotonic_ns() < refused_until_ns_;
}

void Followers::note_backup_report(const Session& session, const BackupReport& report) {
  backup_reports_[session.id()] = report;
}

Followers::BackupReport Followers::worst_backup_report() const {
  BackupReport worst;
  for (const auto& [id, report] : backup_reports_) {
    worst.holds_state = worst.holds_state || report.holds_state;
    worst.remote_lag_s = std::max(worst.remote_lag_s, report.remote_lag_s);
  }
  return worst;
}

void Followers::report_tables(TableSizes& tables) const {
  tables.add("followers", handshakes_.size() + backup_reports_.size() + backups_.report_count());
  tables.add("full_copies", copies_.count());
  tables.add("full_copy_file_bytes", copies_.file_bytes());
}

}  // namespace quoris::server

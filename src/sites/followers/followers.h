// Followers: the servers and tools that follow this node by PSYNC. docs/internals/journal.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "base/table_sizes.h"
#include "sites/followers/follower.h"
#include "sites/followers/full_copies.h"
#include "sites/followers/known_backups.h"

namespace quoris::server {

class Followers {
 public:
  static constexpr size_t kFollowersMax = 32;
  static constexpr size_t kNameBytesMax = 128;

  Followers(const FullCopies::Parts& parts, Connections& connections, const Rights& rights);

  // Returns what the client has declared so far, for REPLCONF to change.
  [[nodiscard]] FollowerHandshake& handshake(const Session& session);

  // Makes the session a follower, and answers its PSYNC, possibly after the command has returned.
  // Does nothing if it already is one. REQUIRES: the session is not blocked.
  void add(Session& session, std::string_view id, int64_t next_byte);
  void acknowledge(const Session& session, uint64_t offset);
  // Called before any session is destroyed.
  void forget(const Session& session);

  // Called in each turn, so that a switchover does not overtake a change of the users.
  void send_changed_users() {
    for (auto& [id, follower] : followers_) follower.send_changed_users();
  }

  void tick();

  void on_report(std::string_view report) { reports_.receive(report); }

  // Returns the followers of all nodes. Those of other nodes may be a tick old.
  [[nodiscard]] std::vector<FollowerStatus> list() const { return reports_.merged_with(own()); }

  // A continuous backup of another server says so at each of its retries.
  void note_refusing_backup();
  [[nodiscard]] bool has_refusing_backup() const;

  // What a continuous backup says with each acknowledgement.
  struct BackupReport {
    bool holds_state = false;  // the one before a gap
    std::optional<uint64_t> remote_lag_s = std::nullopt;
    bool awaits_upload = false;
    uint64_t local_lag_s = 0;
  };

  void note_backup_report(const Session& session, const BackupReport& report);
  [[nodiscard]] BackupReport worst_backup_report() const;

  [[nodiscard]] KnownBackups& backups() { return backups_; }

  [[nodiscard]] FollowerStats& stats() { return stats_; }

  void report_tables(TableSizes& tables) const;

 private:
  [[nodiscard]] std::vector<FollowerStatus> own() const;

  Storage& storage_;
  FollowerStats stats_;
  FullCopies copies_;
  Follower::Parts parts_;
  FollowerReports reports_;
  KnownBackups backups_;
  std::map<SessionId, FollowerHandshake> handshakes_;
  std::map<SessionId, Follower> followers_;
  std::map<SessionId, BackupReport> backup_reports_;
  uint64_t refused_until_ns_ = 0;
};

}  // namespace quoris::server

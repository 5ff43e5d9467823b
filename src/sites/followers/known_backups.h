// KnownBackups: the continuous backups of this node or its cluster, including those that have
// stopped. docs/internals/remote-backups.md describes the reports.
//
// The record is in the cluster map, or in quoris.backups on a standalone node. Part of data format
// 16. It changes only when a backup appears, stops or returns; the ages come from the reports.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/result.h"
#include "cluster/topology/map_change.h"
#include "sites/followers/follower_reports.h"

namespace quoris::server {

class Storage;

struct BackupRecord {
  // With names of 128 bytes, the record still fits into one setting of the map.
  static constexpr size_t kBackupsMax = 16;

  struct Entry {
    std::string name = {};
    bool is_stopped = false;
    std::optional<int64_t> restorable_ms = std::nullopt;  // of a stopped backup, if it is known

    bool operator==(const Entry&) const = default;
    static constexpr FieldList<&Entry::name, &Entry::is_stopped, &Entry::restorable_ms> kFields{};
  };

  std::vector<Entry> backups = {};
  std::string restored_from = {};  // the state that a complete restore has loaded

  bool operator==(const BackupRecord&) const = default;
  static constexpr FieldList<&BackupRecord::backups, &BackupRecord::restored_from> kFields{};
};

using BackupRecordEdit = std::function<void(BackupRecord&)>;

// Returns nothing if the edit changes nothing.
[[nodiscard]] std::optional<topology::MapChange> edit_backups_in(const topology::ClusterMap& map,
                                                                 const BackupRecordEdit& edit);

struct BackupStatus {
  std::string name = {};
  bool is_following = false;  // it has reported within the last seconds
  bool is_stopped = false;
  bool has_remote = false;
  bool awaits_upload = false;                           // its remote has no confirmed state
  std::optional<uint64_t> restorable_s = std::nullopt;  // the age of its newest state

  // Returns a clause such as "restorable to 20 s ago".
  [[nodiscard]] std::string describe() const;
};

class KnownBackups {
 public:
  // A failover, or a restart of the backup, takes less.
  static constexpr uint64_t kSilenceMaxS = 60;

  KnownBackups(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Returns true once a second. update() is then to be called.
  [[nodiscard]] bool is_due();
  // Takes the followers of all nodes.
  void update(std::span<const FollowerStatus> followers);

  [[nodiscard]] std::vector<BackupStatus> list() const;
  [[nodiscard]] BackupRecord record() const;

  // Durable when it returns. REQUIRES: the node is standalone.
  [[nodiscard]] Status edit_file(const BackupRecordEdit& edit);

  [[nodiscard]] size_t report_count() const { return reports_.size(); }

 private:
  struct Report {
    FollowerStatus follower;
    int64_t heard_ns = 0;
  };

  void load_file();
  void revise(BackupRecord& record) const;
  [[nodiscard]] BackupStatus status_of(const BackupRecord::Entry& entry) const;
  [[nodiscard]] int64_t now_ns() const;

  Runtime& runtime_;
  Storage& storage_;
  BackupRecord file_;
  std::map<std::string, Report> reports_;  // the last one of each backup
  std::optional<int64_t> started_ns_;
  int64_t update_at_ns_ = 0;
  bool is_proposing_ = false;
};

}  // namespace quoris::server

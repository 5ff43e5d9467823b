#include "sites/followers/known_backups.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

constexpr std::string_view kBackupsFileName = "quoris.backups";
constexpr std::string_view kBackupsFileKind = "backups";
// A backup reports each second, and other nodes hear of that within another.
constexpr uint64_t kFollowingSilenceMaxS = 3;

BackupRecord decode_backup_record(std::string_view bytes) {
  return decode_fields<BackupRecord>(bytes).value_or(BackupRecord());
}

BackupRecord backups_in(const topology::ClusterMap& map) {
  return decode_backup_record(map.get(topology::kBackupsSetting).value_or(""));
}

}  // namespace

std::optional<topology::MapChange> edit_backups_in(const topology::ClusterMap& map,
                                                   const BackupRecordEdit& edit) {
  const BackupRecord before = backups_in(map);
  BackupRecord after = before;
  edit(after);
  if (after == before) return std::nullopt;
  return topology::replace_key(map, topology::kBackupsSetting, encode_fields(after));
}

std::string BackupStatus::describe() const {
  const std::string_view stopped = is_stopped ? "stopped, " : "";
  if (restorable_s) return fmt::format("{}restorable to {} s ago", stopped, *restorable_s);
  if (is_stopped) return "stopped";
  return awaits_upload ? "not restorable" : "no report yet";
}

int64_t KnownBackups::now_ns() const {
  return static_cast<int64_t>(runtime_.env().clock.monotonic_ns());
}

bool KnownBackups::is_due() {
  if (now_ns() < update_at_ns_) return false;
  update_at_ns_ = now_ns() + kNsPerSecond;
  return true;
}

BackupRecord KnownBackups::record() const {
  return runtime_.cluster() != nullptr ? backups_in(runtime_.cluster()->map()) : file_;
}

void KnownBackups::update(std::span<const FollowerStatus> followers) {
  member::Member* const cluster = runtime_.cluster();
  if (!started_ns_) {
    started_ns_ = now_ns();
    if (cluster == nullptr) load_file();
  }
  const BackupRecord known = record();
  std::erase_if(reports_, [&known](const auto& report) {
    return !std::ranges::contains(known.backups, report.first, &BackupRecord::Entry::name);
  });
  for (const FollowerStatus& follower : followers) {
    if (follower.backup.empty()) continue;
    const int64_t heard_ns = now_ns() - static_cast<int64_t>(follower.silent_s) * kNsPerSecond;
    Report& report =
        reports_.try_emplace(follower.backup, Report{follower, heard_ns}).first->second;
    if (heard_ns >= report.heard_ns) report = {follower, heard_ns};
  }
  if (reports_.empty() && known.backups.empty()) return;
  const BackupRecordEdit edit = [this](BackupRecord& record) { revise(record); };
  // After a failure, the next update tries again.
  if (cluster == nullptr) return static_cast<void>(edit_file(edit));
  // One writer suffices, and nodes whose views differ would overwrite each other.
  if (is_proposing_ || !cluster->has_lease() || cluster->leader() != cluster->number()) return;
  const std::optional<topology::MapChange> change = edit_backups_in(cluster->map(), edit);
  if (!change || runtime_.is_stopping()) return;
  is_proposing_ = true;
  cluster->propose(*change,
                   [this](const member::ProposalResult& /*result*/) { is_proposing_ = false; });
}

void KnownBackups::revise(BackupRecord& record) const {
  std::vector<BackupRecord::Entry>& entries = record.backups;
  for (const auto& [name, report] : reports_) {
    if (!status_of({.name = name}).is_following) continue;
    // A backup that has gained a remote, or was of 0.7.0, was known by its directory. But another
    // machine may have a directory of that name too.
    const auto former = reports_.find(report.follower.name);
    const bool may_be_renamed =
        !std::ranges::contains(entries, name, &BackupRecord::Entry::name) ||
        (former != reports_.end() && (former->second.follower.remote_lag_s ||
                                      former->second.follower.host == report.follower.host));
    std::erase_if(entries, [&](const BackupRecord::Entry& entry) {
      return may_be_renamed && entry.name == report.follower.name && !status_of(entry).is_following;
    });
    const auto entry = std::ranges::find(entries, name, &BackupRecord::Entry::name);
    if (entry != entries.end()) {
      *entry = {.name = name};
    } else if (entries.size() < BackupRecord::kBackupsMax &&
               !QUORIS_PLANTED("backups: a stopped backup is forgotten")) {
      entries.push_back({.name = name});
    }
  }
  for (BackupRecord::Entry& entry : entries) {
    const BackupStatus status = status_of(entry);
    if (entry.is_stopped || !status.is_stopped) continue;
    entry.is_stopped = true;
    if (status.restorable_s) {
      entry.restorable_ms =
          runtime_.now_ms() - static_cast<int64_t>(*status.restorable_s) * kMsPerSecond;
    }
  }
}

BackupStatus KnownBackups::status_of(const BackupRecord::Entry& entry) const {
  const auto report = reports_.find(entry.name);
  const bool has_report = report != reports_.end();
  const int64_t heard_ns = has_report ? report->second.heard_ns : started_ns_.value_or(now_ns());
  const auto silent_s = static_cast<uint64_t>((now_ns() - heard_ns) / kNsPerSecond);
  BackupStatus status{.name = entry.name,
                      .is_following = has_report && silent_s <= kFollowingSilenceMaxS};
  status.is_stopped = !status.is_following && (entry.is_stopped || silent_s > kSilenceMaxS);
  if (has_report) {
    const FollowerStatus& follower = report->second.follower;
    status.has_remote = follower.remote_lag_s.has_value();
    status.awaits_upload = follower.awaits_upload;
    if (!follower.awaits_upload)
      status.restorable_s = follower.remote_lag_s.value_or(follower.local_lag_s) + silent_s;
  } else if (entry.restorable_ms) {
    const int64_t age_ms = std::max<int64_t>(runtime_.now_ms() - *entry.restorable_ms, 0);
    status.restorable_s = static_cast<uint64_t>(age_ms / kMsPerSecond);
  }
  return status;
}

std::vector<BackupStatus> KnownBackups::list() const {
  const BackupRecord known = record();
  std::vector<BackupStatus> statuses;
  statuses.reserve(known.backups.size());
  for (const BackupRecord::Entry& entry : known.backups) statuses.push_back(status_of(entry));
  for (const auto& [name, report] : reports_) {
    BackupStatus status = status_of({.name = name});
    if (status.is_following && !std::ranges::contains(statuses, name, &BackupStatus::name))
      statuses.push_back(std::move(status));
  }
  return statuses;
}

void KnownBackups::load_file() {
  const persistence::DataDirectory* const directory = storage_.durability().directory();
  if (directory == nullptr) return;
  const auto record = persistence::read_record(
      runtime_.env().disk, persistence::join(directory->path(), kBackupsFileName),
      kBackupsFileKind);
  const std::string* const text = record ? record->find("record") : nullptr;
  const auto words = text != nullptr ? split_arguments(*text) : std::nullopt;
  if (words && words->size() == 1) file_ = decode_backup_record(words->front());
  if (!record && record.error().code != Errc::not_found) {
    runtime_.log().write(LogLevel::warning, "the list of backups is lost: {}",
                         record.error().message);
  }
}

Status KnownBackups::edit_file(const BackupRecordEdit& edit) {
  BackupRecord edited = file_;
  edit(edited);
  const persistence::DataDirectory* const directory = storage_.durability().directory();
  if (edited != file_ && directory != nullptr) {
    persistence::Record record;
    record.add("record", quote_for_display(encode_fields(edited)));
    Status written = persistence::replace_record(runtime_.env().disk, directory->path(),
                                                 kBackupsFileName, kBackupsFileKind, record);
    if (!written) return written;
  }
  file_ = std::move(edited);
  return ok();
}

}  // namespace quoris::server

#include "server/storage/file_watch.h"

#include "base/conditions/table.h"
#include "base/planted.h"
#include "cluster/member/member.h"
#include "persistence/paths.h"
#include "server/runtime/runtime.h"
#include "server/storage/durability.h"

namespace quoris::server {

namespace {

// A check costs one stat() per file. With more ticks, a crash is likelier to find files missing.
constexpr unsigned kTicksPerFileCheck = 2;

}  // namespace

void FileWatch::tick() {
  if (++ticks_ % kTicksPerFileCheck == 0 && !runtime_.is_leaving()) static_cast<void>(check());
}

Status FileWatch::check() {
  if (!durability_.is_ready() || !runtime_.knows_copies()) return ok();
  if (QUORIS_PLANTED("files: deleted files go unnoticed")) return ok();
  Status locked = durability_.directory()->keep_locked();
  const Status rewritten = locked ? check_small_files() : locked;
  if (locked) check_data_files();
  report(rewritten);
  return locked;
}

Status FileWatch::check_small_files() {
  // These come first, so that after a crash the directory can't pass for a standalone node's.
  if (runtime_.cluster() != nullptr) {
    const Result<std::string_view> lost = runtime_.cluster()->rewrite_lost_files();
    if (!lost) return lost.error();
    if (!lost->empty()) log_loss(*lost);
  }
  Status status = ok();
  for (const auto& [name, rewrite] : kept_) {
    if (!is_lost(name, 1)) continue;
    if (!has_failed_) log_loss(name);
    if (const Status written = rewrite(); !written) status = written;
  }
  return status;
}

void FileWatch::check_data_files() {
  std::string lost = find_lost_segment();
  if (lost.empty()) lost = find_lost_snapshot();
  if (lost.empty()) return;
  log_loss(lost);
  durability_.saving().replace_files_before(durability_.renew_log());
}

std::string FileWatch::find_lost_segment() const {
  const persistence::AppendLog::Start log = durability_.written_segments();
  if (log.needs_new_segment) return {};
  const Saving& saving = durability_.saving();
  const persistence::LogPosition from = saving.lost_before().value_or(saving.manifest().log_begin);
  for (size_t i = 0; i < log.segments.size(); ++i) {
    const bool is_last = i + 1 == log.segments.size();
    const persistence::LogPosition begin = log.segments[i].begin;
    const persistence::LogPosition end = is_last ? log.end : log.segments[i + 1].begin;
    if (end <= from && !is_last) continue;
    std::string name = persistence::segment_name(begin);
    if (is_lost(name, persistence::segment_offset(begin, end))) return name;
  }
  return {};
}

std::string FileWatch::find_lost_snapshot() const {
  const Saving& saving = durability_.saving();
  if (saving.lost_before() || saving.is_publishing()) return {};
  for (const persistence::ManifestSnapshot& snapshot : saving.manifest().snapshots) {
    if (is_lost(snapshot.name, 1)) return snapshot.name;
  }
  return {};
}

bool FileWatch::is_lost(std::string_view name, uint64_t size_min) const {
  return runtime_.env().disk.is_lost(persistence::join(durability_.directory()->path(), name),
                                     size_min);
}

void FileWatch::log_loss(std::string_view name) const {
  runtime_.log().write(LogLevel::warning,
                       "{} was deleted or truncated while in use, and is being rewritten from "
                       "memory. Keep cleanup jobs and log rotation out of the data directory",
                       persistence::join(durability_.directory()->path(), name));
}

void FileWatch::report(const Status& rewritten) {
  if (!rewritten && !has_failed_) {
    runtime_.log().write(LogLevel::warning,
                         "cannot rewrite deleted files: {}. The node keeps retrying, but may lose "
                         "its data if it stops first. Check the data directory",
                         rewritten.error().message);
  }
  has_failed_ = !rewritten;
  std::string detail = rewritten ? "" : rewritten.error().message;
  if (rewritten && durability_.saving().lost_before())
    detail = "a new snapshot is not complete yet";
  runtime_.conditions().set(Condition::files_missing, detail);
}

}  // namespace quoris::server

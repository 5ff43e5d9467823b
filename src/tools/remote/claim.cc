#include "tools/remote/claim.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote {

namespace {

constexpr std::string_view kClaimKind = "remote";
// A writer that has missed this many indexes counts as stopped.
constexpr int64_t kMissedIndexes = 3;

}  // namespace

Claim::Claim(const UploadEnvironment& environment, const BackupOptions& options)
    : env_(environment), options_(options) {
  const auto record = persistence::read_record(
      env_.disk, persistence::join(options.directory, continuous::kRemoteFileName), kClaimKind);
  has_uploaded_ =
      record ? record->find("uploaded") != nullptr : record.error().code != Errc::not_found;
  const std::string* const writer = record ? record->find("writer") : nullptr;
  uint64_t attempted = 0;
  uint64_t current = 0;
  if (writer == nullptr || !record->get("attempted", attempted)) return;
  static_cast<void>(record->get("uploaded", current));
  writer_ = *writer;
  attempted_ms_ = static_cast<int64_t>(attempted);
  current_ms_ = static_cast<int64_t>(current);
}

Status Claim::save() const {
  persistence::Record record;
  record.add("writer", writer_);
  record.add("attempted", static_cast<uint64_t>(attempted_ms_));
  if (has_uploaded_) record.add("uploaded", static_cast<uint64_t>(current_ms_));
  return persistence::replace_record(env_.disk, options_.directory, continuous::kRemoteFileName,
                                     kClaimKind, record);
}

Result<bool> Claim::renew(Index& own) {
  if (!is_encryption_checked_ && !options_.is_unencrypted) {
    if (const Status encrypted = require_encryption(env_.store); !encrypted)
      return encrypted.error();
    is_encryption_checked_ = true;
  }
  const Result<std::vector<std::string>> names = list_indexes(env_.store);
  if (!names) return names.error();
  std::vector<std::string> other_indexes;
  own_indexes_.clear();
  for (const std::string& name : *names)
    (writer_of(name) == writer_ ? own_indexes_ : other_indexes).push_back(name);
  const bool is_stale = own_indexes_.empty() || own_indexes_.back() != published_;
  if (is_stale || other_indexes != other_indexes_) {
    Result<std::vector<Index>> indexes = read_indexes(env_.store, [](std::string_view /*why*/) {});
    if (!indexes) return indexes.error();
    if (const Status started = check_started(!indexes->empty()); !started) return started.error();
    if (is_stale) adopt(*indexes, own);
    std::erase_if(*indexes,
                  [this](const Index& it) { return it.writer == writer_ || it.is_single(); });
    others_ = std::move(indexes).value();
    other_indexes_ = std::move(other_indexes);
  }
  const Status alone = check_others();
  if (alone) return is_stale;
  if (is_stale) published_.clear();  // the caller has not heard of the replacement
  return alone.error();
}

Status Claim::check_started(bool has_index) const {
  if (has_index || (options_.starts_remote && !has_uploaded_)) return ok();
  if (!has_uploaded_) return empty_remote(env_.store, ". To start a new remote, add --init");
  return empty_remote(
      env_.store,
      fmt::format(". This directory has uploaded before, so --init needs the removal of {}",
                  persistence::join(options_.directory, continuous::kRemoteFileName)));
}

void Claim::adopt(std::vector<Index>& indexes, Index& own) {
  const auto found = std::ranges::find(indexes, writer_, &Index::writer);
  // A later index comes from a copy of this directory, or from before its own rollback.
  if (found != indexes.end() && (found->time_ms <= attempted_ms_ ||
                                 QUORIS_PLANTED("remote: a copied directory keeps its prefix"))) {
    own = *found;
    published_ = own.name();
    has_uploaded_ = true;
    current_ms_ = own.end_ms().value_or(0);
    return;
  }
  if (writer_.empty() || has_uploaded_ || found != indexes.end()) {
    writer_ = new_writer(kContinuousWriter, env_.clock.wall_us() / kUsPerMs, env_.rng);
    own_indexes_.clear();
  }
  own = {.writer = writer_};
  published_.clear();
  published_ns_ = 0;
}

Status Claim::check_others() {
  const uint64_t now_ns = env_.clock.monotonic_ns();
  const auto is_recent = [now_ns](uint64_t since_ns, int64_t interval_ms) {
    return now_ns - since_ns < static_cast<uint64_t>(kMissedIndexes * interval_ms * kNsPerMs);
  };
  const bool is_live = published_ns_ != 0 && is_recent(published_ns_, options_.upload_interval_ms);
  Status alone = ok();
  for (const Index& other : others_) {
    const Sighting now{.index_ms = other.time_ms, .since_ns = now_ns};
    Sighting& seen = sightings_.try_emplace(other.writer, now).first->second;
    const bool has_advanced = seen.index_ms < other.time_ms;
    if (has_advanced) seen = now;
    // If two have begun at once, the older one goes on.
    if (is_live && writer_ < other.writer) continue;
    const std::string what =
        fmt::format("another backup, {}, has written to {} at {}", other.writer, env_.store.name(),
                    restore::format_time(other.time_ms));
    if (has_advanced && !QUORIS_PLANTED("remote: two writers go on"))
      return Error{Errc::already_exists, what + ". Stop it, or name another remote"};
    // The wall clock only saves the wait. If it is wrong, the next index still shows the writer.
    const int64_t age_ms = env_.clock.wall_us() / kUsPerMs - other.time_ms;
    if (age_ms < kMissedIndexes * other.interval_ms && is_recent(seen.since_ns, other.interval_ms))
      alone = Error{Errc::limit_exceeded, what + "; waiting to see whether it has stopped"};
  }
  return alone;
}

Status Claim::check_source(const Index& own) const {
  const auto last = std::ranges::max_element(others_, {}, &Index::time_ms);
  if (!published_.empty() || last == others_.end() || last->source.empty() || own.source.empty())
    return ok();
  const auto is_accepted = [&](const std::string& id) {
    return id == options_.new_source || std::ranges::count(last->source, id) > 0;
  };
  if (std::ranges::any_of(own.source, is_accepted)) return ok();
  return Error{Errc::unsupported,
               fmt::format("{} holds the backup of another cluster. Restore what you need, and "
                           "then restart the backup with --new-source {}",
                           env_.store.name(), own.source.front())};
}

Status Claim::publish(Index& own) {
  attempted_ms_ = std::max(attempted_ms_ + 1, env_.clock.wall_us() / kUsPerMs);
  own.time_ms = attempted_ms_;
  own.interval_ms = options_.upload_interval_ms;
  Status done = save();
  if (done) done = write_index(env_.store, own);
  if (!done) return done;
  published_ = own.name();
  published_ns_ = env_.clock.monotonic_ns();
  current_ms_ = own.end_ms().value_or(0);
  if (!has_uploaded_ && other_indexes_.empty()) {
    env_.log("--init has started a new remote. If " + env_.store.name() +
             " should have had backups, this is not their key");
  }
  return std::exchange(has_uploaded_, true) ? ok() : save();
}

}  // namespace quoris::tools::remote

#include "tools/remote/uploader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "persistence/paths.h"
#include "tools/continuous/members_file.h"
#include "tools/continuous/users_log.h"
#include "tools/remote/piece.h"
#include "tools/remote/plan.h"
#include "tools/restore/moment.h"

namespace quoris::tools::remote {

namespace {

// A piece should take a few seconds. A smaller one costs more requests, and a larger one of a base
// delays the journal.
constexpr uint64_t kPieceBytesMin = uint64_t{128} << 10;
constexpr uint64_t kPieceBytesFirst = uint64_t{1} << 20;
constexpr uint64_t kPieceBytesMax = uint64_t{32} << 20;
constexpr uint64_t kQuickPieceNs = 3 * kNsPerSecond;
constexpr uint64_t kSlowPieceNs = 10 * kNsPerSecond;
constexpr uint64_t kJournalBlockBytes = uint64_t{256} << 10;
constexpr int64_t kRetryMs = 5 * kMsPerSecond;
constexpr size_t kIndexesBeforeSweep = 8;

Result<std::string> read_part(Disk& disk, const std::string& path, uint64_t offset,
                              uint64_t count) {
  const auto file = disk.open(path, Disk::Open::read);
  if (!file) return file.error();
  const Result<uint64_t> size = (*file)->size();
  if (!size) return size.error();
  std::string bytes(std::min(count, *size - std::min(*size, offset)), '\0');
  const Result<size_t> read = (*file)->read_at(offset, bytes);
  if (!read) return read.error();
  if (bytes.empty() || *read < bytes.size()) return Error{Errc::io, path + " is truncated"};
  return bytes;
}

std::string journal_stream(const Chain& chain) { return "journal-" + chain.bases.back().id.name(); }

}  // namespace

Uploader::Uploader(const UploadEnvironment& environment, const BackupOptions& options)
    : env_(environment),
      options_(options),
      claim_(environment, options),
      catalog_{.disk = environment.disk, .directory = options.directory},
      piece_bytes_(kPieceBytesFirst),
      status_{.current_ms = claim_.current_ms()} {}

int64_t Uploader::elapsed_ms() const {
  return static_cast<int64_t>(env_.clock.monotonic_ns() - began_ns_) / kNsPerMs;
}

Uploader::Pause Uploader::run_round() {
  began_ns_ = env_.clock.monotonic_ns();
  is_behind_ = false;
  const Status round = upload();
  report(round);
  if (round && is_behind_) return {};
  if (round) return {.ms = std::max<int64_t>(options_.upload_interval_ms - elapsed_ms(), 0)};
  folders_.clear();
  return {.ms = std::min(options_.upload_interval_ms, kRetryMs), .ends_early = false};
}

void Uploader::report(const Status& round) {
  constexpr uint64_t kRepeatNs = 600 * kNsPerSecond;
  const Status before = std::exchange(problem_, round);
  status_.has_tried = true;
  status_.current_ms = claim_.current_ms();
  if (round && !before) env_.log("uploading to " + env_.store.name() + " again");
  if (round) return;
  const Errc code = round.error().code;
  // A backup that has worked keeps its local directory current, whatever happens to the remote.
  if (code == Errc::already_exists ||
      (!claim_.has_uploaded() && index_.writer.empty() &&
       (code == Errc::invalid_argument || code == Errc::not_found))) {
    status_.refusal = round;
    return;
  }
  if (!before && before.error().code == code && began_ns_ < problem_logged_ns_ + kRepeatNs) return;
  problem_logged_ns_ = began_ns_;
  env_.log("WARNING: not uploading: " + round.error().message);
}

Status Uploader::upload() {
  const Result<bool> is_reloaded = claim_.renew(index_);
  if (!is_reloaded) return is_reloaded.error();
  if (*is_reloaded) {
    folders_.clear();
    users_.clear();
    in_use_ = folders_of(index_);
    status_.uploaded_bases.clear();
  }
  if (Status loaded = catalog_.load(); !loaded) return loaded;
  const KnownMembers members = continuous::read_members_file(env_.disk, options_.directory);
  if (catalog_.bases.empty() || members.from.empty()) return ok();  // the first base is on its way
  index_.source = members.ids;
  if (!members.ids.empty() && !members.cluster_id.empty())
    index_.source.insert(index_.source.begin(), members.cluster_id);
  Status done = claim_.check_source(index_);
  if (done) done = plan();
  if (done) done = upload_users();
  for (size_t chain = index_.chains.size(); done && chain-- > 0;) done = upload_journal(chain);
  const bool is_due_for_sweep = claim_.own_indexes().size() >= kIndexesBeforeSweep;
  if (done) done = publish();
  if (done && is_due_for_sweep) {
    const Status swept = sweep();
    if (!std::exchange(has_sweep_failed_, !swept) && !swept)
      env_.log("WARNING: cannot remove old files: " + swept.error().message);
  }
  if (done) done = upload_bases();
  if (done) in_use_ = folders_of(index_);
  return done;
}

Status Uploader::plan() {
  const std::vector<continuous::Base>& local = catalog_.bases;
  for (size_t i = 0; i < index_.chains.size(); ++i) {
    // Only a common base proves that the local journal is the same stream.
    const auto is_common = [&local](const StoredBase& base) { return is_local(base, local); };
    if (!index_.chains[i].is_closed && std::ranges::none_of(index_.chains[i].bases, is_common))
      break_chain(index_, i, local);
  }
  for (size_t i = first_new_base(index_, local); i < local.size(); ++i) {
    const auto file = env_.disk.open(catalog_.path_of(local[i]), Disk::Open::read);
    const Result<uint64_t> size = file ? (*file)->size() : Result<uint64_t>(file.error());
    if (!size) return size.error();
    const bool follows_gap = !index_.chains.empty() && index_.chains.back().is_closed &&
                             (i == 0 || local[i - 1].history == local[i].history);
    if (follows_gap) {
      env_.log("WARNING: the remote has a gap until " + restore::format_time(local[i].time_ms) +
               ", because the local files were gone before their upload");
    }
    chain_for(index_, local[i]).bases.push_back({.id = local[i], .size = *size});
  }
  drop_hopeless(index_, local);
  return ok();
}

// The local log forgets the users of removed bases, so those keep an older upload.
Status Uploader::upload_users() {
  Result<std::string> users = read_part(
      env_.disk, persistence::join(options_.directory, continuous::kUsersLogName), 0, UINT64_MAX);
  if (!users) return users.error().code == Errc::not_found ? ok() : Status(users.error());
  if (*users != users_) {
    folders_.erase("users-");
    const Result<Run> run = put("users-", compress(*users));
    if (!run) return run.error();
    users_run_ = *run;
    users_ = std::move(users).value();
  }
  for (Chain& chain : index_.chains) {
    for (StoredBase& base : chain.bases) {
      if (is_local(base, catalog_.bases)) base.users = users_run_;
    }
  }
  return ok();
}

Status Uploader::upload_journal(size_t position) {
  Chain& chain = index_.chains[position];
  if (chain.is_closed) return ok();
  const uint64_t history = chain.bases.back().id.history;
  persistence::JournalFiles journal = catalog_.journal_of(history);
  Status done = journal.open();
  if (!done && done.error().code != Errc::corrupt) return done;
  done = sync_journal(history);
  if (!done) return done;
  const bool is_gone = chain.end < journal.begin() || chain.end > journal.end();
  if (is_gone) done = Error{Errc::corrupt, "the local journal no longer reaches there"};
  for (bool has_time = true; done && has_time && chain.end < journal.end();) {
    done = upload_journal_piece(chain, journal);
    has_time = elapsed_ms() < options_.upload_interval_ms / 2;
  }
  merge_runs(chain);
  is_behind_ = is_behind_ || chain.end < journal.end();
  if (done) chain.is_closed = chain.end == journal.end() && history < catalog_.bases.back().history;
  if (done || done.error().code != Errc::corrupt) return done;
  // A listing may miss a file that is created meanwhile, so damage counts only the second time.
  if (!is_gone && std::exchange(damage_, done.error().message) != done.error().message) return done;
  env_.log(fmt::format("WARNING: the remote has a gap after {}: {}",
                       restore::format_time(chain.end_ms().value_or(chain.bases[0].id.time_ms)),
                       done.error().message));
  break_chain(index_, position, catalog_.bases);
  return ok();
}

// After a power cut, another node may continue the stream differently where it was not durable.
// The backup syncs each file before it creates the next.
Status Uploader::sync_journal(uint64_t history) {
  Result<std::vector<std::string>> names = env_.disk.list(options_.directory);
  if (!names) return names.error();
  std::erase_if(*names, [prefix = continuous::journal_prefix(history)](const std::string& name) {
    return !name.starts_with(prefix) || !name.ends_with(persistence::kJournalSuffix);
  });
  if (names->empty()) return ok();
  const auto file =
      env_.disk.open(persistence::join(options_.directory, names->back()), Disk::Open::write);
  return file ? (*file)->sync() : Status(file.error());
}

Status Uploader::upload_journal_piece(Chain& chain, persistence::JournalFiles& journal) {
  std::string payload;
  Run range{.begin = chain.end, .end = chain.end};
  Status read = ok();
  // The size of the stream is limited too, so that a restore can skip to a base.
  while (read && range.end < journal.end() && payload.size() < piece_bytes_ &&
         range.end - range.begin < 4 * kPieceBytesMax) {
    const uint64_t begin = range.end;
    std::string arrivals;
    while (read && range.end < journal.end() && arrivals.size() < kJournalBlockBytes) {
      read = journal.read(range.end, [&](std::string_view bytes, int64_t time_ms) {
        if (range.end == range.begin) range.begin_ms = time_ms;
        range.end_ms = time_ms;
        range.end += bytes.size();
        append_fields(arrivals, Arrival{.time_ms = time_ms, .bytes = bytes});
      });
    }
    if (arrivals.empty()) break;
    const std::string frame = compress(arrivals);
    append_fields(payload, JournalBlock{.begin = begin, .end = range.end, .arrivals = frame});
  }
  if (payload.empty()) return read;
  const Result<Run> run = put(journal_stream(chain), payload);
  if (!run) return run.error();
  range.folder = run->folder;
  range.first = run->first;
  range.count = 1;
  chain.end = range.end;
  chain.journal.push_back(std::move(range));
  return read;
}

// The newest base of each chain goes first, because it makes the newest state restorable.
Status Uploader::upload_bases() {
  for (auto chain = index_.chains.rbegin(); chain != index_.chains.rend(); ++chain) {
    const auto is_unfinished = [this](const StoredBase& base) {
      return base.uploaded() < base.size && !damaged_bases_.contains(base.id.name());
    };
    auto& bases = chain->bases;
    const auto started = std::ranges::find_if(
        bases, [&](const StoredBase& base) { return is_unfinished(base) && !base.runs.empty(); });
    const auto newest = std::find_if(bases.rbegin(), bases.rend(), [&](const StoredBase& base) {
      return is_unfinished(base) && base.id.offset <= chain->end;
    });
    if (started == bases.end() && newest == bases.rend()) continue;
    StoredBase& base = started != bases.end() ? *started : *newest;
    Status done = upload_base_piece(base);
    while (done && is_unfinished(base) && elapsed_ms() < options_.upload_interval_ms)
      done = upload_base_piece(base);
    if (!done || base.uploaded() < base.size) return done;
    const std::string line = fmt::format("uploaded the base of {} to {}",
                                         restore::format_time(base.id.time_ms), env_.store.name());
    folders_.erase(base.id.name());
    done = publish();
    if (done) env_.log(line);
    is_behind_ = true;  // another base may be waiting
    return done;
  }
  return ok();
}

Status Uploader::upload_base_piece(StoredBase& base) {
  const uint64_t begin = base.uploaded();
  const Result<std::string> bytes =
      read_part(env_.disk, catalog_.path_of(base.id), begin, piece_bytes_);
  if (!bytes) return bytes.error();
  // With its last piece a base counts as restorable, and lets the one before it expire.
  if (begin + bytes->size() == base.size && !QUORIS_PLANTED("remote: a damaged base counts")) {
    Status sound = env_.verify_base(catalog_.path_of(base.id));
    if (!sound && sound.error().code != Errc::corrupt) return sound;
    if (!sound) {
      damaged_bases_.insert(base.id.name());
      env_.log(fmt::format("WARNING: not uploading {}: {}", catalog_.path_of(base.id),
                           sound.error().message));
      return ok();
    }
  }
  Result<Run> run = put(base.id.name(), *bytes);
  if (!run) return run.error();
  run->begin = begin;
  run->end = begin + bytes->size();
  if (base.runs.empty() || !base.runs.back().absorb(*run)) base.runs.push_back(*run);
  return ok();
}

Result<Run> Uploader::put(const std::string& stream, std::string_view payload) {
  Run& folder = folders_[stream];
  if (folder.folder.empty()) folder = new_run(index_, stream.substr(0, stream.find('-')), env_.rng);
  const Run run{.folder = folder.folder, .first = folder.count++, .count = 1};
  const uint64_t began_ns = env_.clock.monotonic_ns();
  const Status done = env_.store.put(run.piece(0), seal_piece(run.piece(0), payload));
  const uint64_t spent_ns = env_.clock.monotonic_ns() - began_ns;
  if (!done || spent_ns > kSlowPieceNs) {
    piece_bytes_ = std::max(piece_bytes_ / 2, kPieceBytesMin);
  } else if (spent_ns < kQuickPieceNs && payload.size() >= piece_bytes_) {
    piece_bytes_ = std::min(piece_bytes_ * 2, kPieceBytesMax);
  }
  if (!done && !QUORIS_PLANTED("remote: an index names a piece whose upload has failed"))
    return Error{Errc::io, done.error().message};
  return run;
}

Status Uploader::publish() {
  apply_retention(index_, options_.retention_ms, options_.release_ms);
  if (Status published = claim_.publish(index_); !published) return published;
  status_.uploaded_bases = uploaded_bases(index_, catalog_.bases);
  status_.held_ms = continuous::newest_held_ms(restorable_bases(index_), options_.release_ms);
  for (const Index& other : claim_.others()) {
    if (other.end_ms() && other.time_ms > options_.release_ms)
      status_.held_ms = std::max(status_.held_ms, other.time_ms);
  }
  return ok();
}

// Keeps the previous index beside the new one, in case that is damaged.
Status Uploader::sweep() {
  const std::vector<std::string>& indexes = claim_.own_indexes();
  Status done = env_.store.remove(std::span(indexes).first(indexes.size() - 1));
  if (!done) return done;
  const Result<std::vector<std::string>> names = env_.store.list(index_.writer);
  if (!names) return names.error();
  in_use_.merge(folders_of(index_));
  for (const std::string& name : *names) {
    const std::string folder = index_.writer + "/" + name;
    if (in_use_.contains(folder)) continue;
    std::erase_if(folders_, [&folder](const auto& open) { return open.second.folder == folder; });
    done = env_.store.purge(folder);
    if (!done || elapsed_ms() > options_.upload_interval_ms) return done;
  }
  const std::vector<continuous::Base> bases = restorable_bases(index_);
  if (options_.release_ms == 0 || bases.empty()) return ok();
  const int64_t expired_ms = index_.end_ms().value_or(0) - options_.retention_ms;
  return remove_writers(env_.store, [&](std::string_view writer) {
    const auto other = std::ranges::find(claim_.others(), writer, &Index::writer);
    const std::optional<int64_t> last_ms = other != claim_.others().end()
                                               ? other->time_ms
                                               : writer_start_ms(writer, kContinuousWriter);
    return writer != index_.writer && last_ms &&
           *last_ms <= std::min(options_.release_ms, expired_ms);
  });
}

}  // namespace quoris::tools::remote

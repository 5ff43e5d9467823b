#include "tools/remote/uploader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "persistence/paths.h"
#include "tools/continuous/members_file.h"
#include "tools/continuous/stream_signs.h"
#include "tools/continuous/users_log.h"
#include "tools/remote/audit.h"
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
// These count upload intervals. With the defaults, an idle backup uploads every two minutes, and
// the newest state is confirmed every five.
constexpr int64_t kIdleRounds = 6;
constexpr int64_t kIdlePauseMaxMs = 2 * kMsPerMinute;
constexpr int64_t kSpareRounds = 2;  // by which an index may be late
constexpr int64_t kConfirmRounds = 15;
// A listing costs a request per page, so a longer one is made less often.
constexpr size_t kFilesPerPage = 1'000;

// Returns the index that continues a lost site's writer, or null.
const Index* successor_of(std::string_view writer, const Index& own,
                          const std::vector<Index>& others) {
  if (own.predecessor == writer) return &own;
  const auto found = std::ranges::find(others, writer, &Index::predecessor);
  return found == others.end() ? nullptr : &*found;
}

constexpr int64_t kIndexesPerListing = 6;
// The next upload waits for the removals.
constexpr size_t kRemovalsMax = 2'000;
// Not every store says that it is full.
constexpr int kFailuresBeforeFreeing = 10;
constexpr int kBackoffsMax = 4;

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
      current_ms_(claim_.current_ms()),
      status_{.current_ms = current_ms_} {}

int64_t Uploader::monotonic_ms() const {
  return static_cast<int64_t>(env_.clock.monotonic_ns()) / kNsPerMs;
}

Uploader::Pause Uploader::run_round() {
  began_ms_ = monotonic_ms();
  is_behind_ = false;
  files_.reset();
  const Status round = upload();
  const bool is_waiting = !round && round.error().code == Errc::limit_exceeded;
  failures_ = round || is_waiting ? 0 : failures_ + 1;
  const bool needs_room =
      !round && (round.error().code == Errc::no_space || failures_ > kFailuresBeforeFreeing);
  if (files_ && !is_refused_ && (round ? !env_.is_finishing() && repairs_ == 0 : needs_room))
    sweep(needs_room);
  report(round);
  if (round && is_behind_) return {};
  if (round) return {.ms = std::max<int64_t>(options_.upload_interval_ms - elapsed_ms(), 0)};
  folders_.clear();
  if (needs_room || is_refused_) list_at_ms_ = 0;
  const int64_t retry_ms = kRetryMs << std::clamp(failures_ - 1, 0, kBackoffsMax);
  return {.ms = std::min(options_.upload_interval_ms, retry_ms), .ends_early = false};
}

Status Uploader::completion() const {
  if (!problem_) {
    return Error{is_refused_ ? Errc::unsupported : Errc::io, problem_.error().message};
  }
  if (index_.chains.empty()) return Error{Errc::not_found, "the first base is unfinished"};
  if (!is_behind_ && index_.chains.back().newest_base() != nullptr) return ok();
  return Error{Errc::limit_exceeded, "the time was too short"};
}

void Uploader::report(const Status& round) {
  constexpr int64_t kRepeatMs = 60 * kMsPerMinute;
  const Status before = std::exchange(problem_, round);
  status_.has_tried = true;
  status_.current_ms = is_refused_ || repairs_ > 0 ? 0 : current_ms_;
  status_.uploaded_bases.clear();
  if (!is_refused_ && repairs_ == 0)
    status_.uploaded_bases = uploaded_bases(claim_.published(), catalog_.bases);
  status_.held_ms = retention_of(index_).newest_held_ms(restorable_bases(index_));
  for (const Index& other : claim_.others())
    status_.held_ms = std::max(status_.held_ms, index_.chains.empty() ? 0 : held_ms_of(other));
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
  if (!before && before.error().code == code && began_ms_ < problem_logged_ms_ + kRepeatMs) return;
  problem_logged_ms_ = began_ms_;
  env_.log("WARNING: not uploading: " + round.error().message);
}

Status Uploader::upload() {
  if (began_ms_ >= list_at_ms_ || indexes_until_listing_ <= 0) {
    if (Status surveyed = survey(); !surveyed) return surveyed;
  }
  if (Status loaded = catalog_.load(); !loaded) return loaded;
  const KnownMembers members = continuous::read_members_file(env_.disk, options_.directory);
  if (catalog_.bases.empty() || members.from.empty()) return ok();  // the first base is on its way
  index_.source = members.identities();
  Status done = claim_.check_source(index_);
  is_refused_ = !done;
  const int repairs = repairs_;
  if (done) done = confirm();
  // The source hears of a loss before the repair begins.
  is_behind_ = repairs == 0 && repairs_ > 0;
  if (is_behind_) return done;
  if (done) done = plan();
  if (done) done = upload_users();
  if (done) done = upload_news();
  // A backup that began before the restore has an empty base, which must not count by itself.
  const bool is_premature = is_behind_ && !index_.predecessor.empty() && !index_.end_ms();
  return done && !is_premature ? upload_bases() : done;
}

Status Uploader::survey() {
  const std::string writer = index_.writer;
  Result<Listing> files = claim_.renew(index_);
  if (index_.writer != writer) {
    folders_.clear();
    users_.clear();
    current_ms_ = claim_.current_ms();
    note_newest_base();
  }
  if (files || files.error().code != Errc::io) is_refused_ = !files;
  if (!files) return files.error();
  const auto pages = static_cast<int64_t>(1 + files->size() / kFilesPerPage);
  list_at_ms_ = began_ms_ + pages * kConfirmRounds * options_.upload_interval_ms;
  // Two writers that begin at once must notice each other soon.
  indexes_until_listing_ = claim_.is_overdue() ? 2 : pages * kIndexesPerListing;
  files_ = std::move(files).value();
  return ok();
}

Status Uploader::confirm() {
  if (began_ms_ < confirm_at_ms_ && (!files_ || repairs_ > 0)) return ok();
  Result<std::string> missing =
      audit(env_.store, files_.value_or(Listing()), index_, catalog_.bases);
  if (!missing) return missing.error();
  const std::string name = claim_.published().name();
  if (missing->empty() && files_ && index_.end_ms() && !claim_.published().writer.empty() &&
      !std::ranges::contains(*files_, ListedFile{.name = name})) {
    *missing = name;
  }
  if (!missing->empty()) {
    if (repairs_++ == 0) {
      env_.log(fmt::format("WARNING: {} has lost or archived {}; uploading that state again",
                           env_.store.name(), *missing));
    }
    is_repair_unpublished_ = true;
    folders_.clear();
    users_.clear();
  } else if (repairs_ > 0 && !is_repair_unpublished_ && index_.end_ms()) {
    repairs_ = 0;
    env_.log(env_.store.name() + " is whole again");
  }
  // A store that keeps losing files is not flooded.
  const int64_t rounds = repairs_ == 0 ? kConfirmRounds : 1 << std::min(repairs_ - 1, kBackoffsMax);
  confirm_at_ms_ = began_ms_ + rounds * options_.upload_interval_ms;
  return ok();
}

Status Uploader::upload_news() {
  const int64_t interval_ms = options_.upload_interval_ms;
  const int64_t idle_pause_ms = std::min(kIdleRounds * interval_ms, kIdlePauseMaxMs);
  const std::optional<int64_t> idle_ms = idle_until_ms();
  const bool is_idle = idle_ms && !env_.is_finishing();
  const int64_t silence_ms = (is_idle ? idle_pause_ms : interval_ms) + kSpareRounds * interval_ms;
  if (is_idle && !has_changes() && claim_.published().silence_ms == silence_ms &&
      claim_.silent_ms() + interval_ms / 2 < idle_pause_ms) {
    current_ms_ = *idle_ms;
    return ok();
  }
  Status done = ok();
  for (size_t chain = index_.chains.size(); done && chain-- > 0;) done = upload_journal(chain);
  return done ? publish(silence_ms) : done;
}

std::optional<int64_t> Uploader::idle_until_ms() {
  constexpr uint64_t kHeartbeatBytesMax = uint64_t{64} << 10;
  const Chain* const chain = index_.newest_chain();
  const uint64_t history = catalog_.bases.back().history;
  if (chain == nullptr || chain != &index_.chains.back() || chain->is_closed) return std::nullopt;
  persistence::JournalFiles journal = catalog_.journal_of(history);
  if (!journal.open() || std::exchange(journal_end_, journal.end()) == journal.end() ||
      journal.end() - chain->end > kHeartbeatBytesMax) {
    return std::nullopt;
  }
  std::string bytes;
  std::optional<int64_t> last_ms;
  const auto add = [&](std::string_view part, int64_t time_ms) {
    bytes += part;
    last_ms = time_ms;
  };
  while (chain->end + bytes.size() < journal.end()) {
    if (!journal.read(chain->end + bytes.size(), add)) return std::nullopt;
  }
  const bool is_idle = continuous::has_only_heartbeats(bytes) ||
                       QUORIS_PLANTED("remote: a few writes count as an idle source");
  return is_idle ? last_ms : std::nullopt;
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
    users_.clear();  // a store may expire files by age, so a state needs none older than its base
  }
  drop_hopeless(index_, local);
  const std::set<std::string> in_use = folders_of(index_);
  std::erase_if(folders_, [&](const auto& open) { return !in_use.contains(open.second.folder); });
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
  for (StoredBase& daily : index_.dailies) daily.users = users_run_;  // for the later deletions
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
  if (&chain == index_.newest_chain()) {
    index_.stream_id = journal.id();
    index_.stream_offset = chain.end;
  }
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
    const auto can_wait = [this] {
      return env_.is_finishing() && index_.chains.back().newest_base() != nullptr;
    };
    if (can_wait()) return ok();
    Status done = upload_base_piece(base);
    while (done && is_unfinished(base) && elapsed_ms() < options_.upload_interval_ms && !can_wait())
      done = upload_base_piece(base);
    is_behind_ = is_behind_ || is_unfinished(base);
    if (!done || base.uploaded() < base.size) return done;
    const std::string line = fmt::format("uploaded the base of {} to {}",
                                         restore::format_time(base.id.time_ms), env_.store.name());
    folders_.erase(base.id.name());
    // The next round tells the position of a new chain.
    if (chain->newest_base() == &base && &base == &bases.front()) index_.stream_id.clear();
    done = publish(options_.upload_interval_ms * (1 + kSpareRounds));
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
    return done.error();
  return run;
}

void Uploader::note_newest_base() {
  const Chain* const chain = index_.newest_chain();
  const continuous::Base base = chain != nullptr ? chain->newest_base()->id : continuous::Base();
  if (std::exchange(newest_base_, base) != base) newest_base_ms_ = monotonic_ms();
}

bool Uploader::has_changes() const {
  return is_repair_unpublished_ || encode_fields(index_) != encode_fields(claim_.published());
}

// A writer without news stays silent, so that a restore of its last state can continue the remote.
Status Uploader::publish(int64_t silence_ms) {
  note_newest_base();
  if (repairs_ == 0) apply_retention(index_, retention_of(index_));
  if (!has_changes()) return ok();
  if (claim_.is_overdue() && !files_) {
    const std::string writer = index_.writer;
    Status alone = survey();
    if (alone && index_.writer != writer)
      alone = Error{Errc::io, "a copy of this directory has written to the remote"};
    if (alone) alone = claim_.check_source(index_);
    if (!alone) return alone;
  }
  index_.silence_ms = silence_ms;
  if (Status published = claim_.publish(index_); !published) return published;
  --indexes_until_listing_;
  is_repair_unpublished_ = false;
  current_ms_ = claim_.current_ms();
  return ok();
}

// The retention ends with the newest state, so nothing expires while the source is away.
continuous::Retention Uploader::retention_of(const Index& index) const {
  const bool has_base = newest_base_ != continuous::Base();
  return {.options = options_,
          .marks = catalog_.marks,
          .time = {.now_ms = std::min(index.end_ms().value_or(0), env_.clock.wall_us() / kUsPerMs),
                   .quiet_ms = has_base ? monotonic_ms() - newest_base_ms_ : 0}};
}

int64_t Uploader::held_ms_of(const Index& other) const {
  if (other.is_single()) return 0;
  if (successor_of(other.writer, index_, claim_.others()) != nullptr) {
    const continuous::Marks none;
    return continuous::Retention{.options = options_, .marks = none}.newest_held_ms(
        restorable_bases(other));
  }
  const int64_t end_ms = other.end_ms().value_or(0);
  return end_ms > options_.release_ms ? end_ms : 0;
}

bool Uploader::has_expired(std::string_view writer) const {
  const Index& own = claim_.published();
  const std::optional<int64_t> start_ms = writer_start_ms(writer, kContinuousWriter);
  if (!start_ms || !own.end_ms() || repairs_ > 0) return false;
  const auto other = std::ranges::find(claim_.others(), writer, &Index::writer);
  const bool is_readable = other != claim_.others().end();
  if (is_readable && held_ms_of(*other) != 0) return false;
  const continuous::Retention retention = retention_of(own);
  if (const Index* const successor = successor_of(writer, own, claim_.others()))
    return retention.has_lost_site_expired(successor->continued_ms, restorable_bases(own).size());
  const int64_t last_ms = is_readable ? other->end_ms().value_or(*start_ms) : *start_ms;
  return last_ms <= std::min(options_.release_ms, retention.time.now_ms - options_.retention_ms);
}

// Keeps the previous index beside the newest, in case that is damaged. A full store takes no new
// index, so there the files that the retention releases go first.
void Uploader::sweep(bool needs_room) {
  Index published = claim_.published();
  if (!files_ || published.writer.empty()) return;
  const Index& previous = claim_.previous();
  std::set<std::string> in_use = needs_room ? std::set<std::string>() : folders_of(previous);
  if (needs_room) {
    apply_retention(published, retention_of(published));
    apply_retention(index_, retention_of(index_));
  }
  in_use.merge(folders_of(published));
  in_use.merge(folders_of(index_));
  const int64_t first_kept =
      needs_room || previous.writer.empty() ? published.number : previous.number;
  std::map<std::string_view, bool> expired;
  const Status swept = remove_files(env_.store, *files_, kRemovalsMax, [&](std::string_view name) {
    const std::string_view writer = writer_of(name);
    if (writer != published.writer) {
      if (!expired.contains(writer)) expired[writer] = has_expired(writer);
      return expired[writer];
    }
    if (const std::optional<int64_t> number = number_of(name)) return *number < first_kept;
    const std::string folder(name.substr(0, name.rfind('/')));
    return folder != writer && !in_use.contains(folder);
  });
  if (!swept && !std::exchange(has_sweep_failed_, true))
    env_.log("WARNING: cannot remove old files: " + swept.error().message);
}

}  // namespace quoris::tools::remote

#include "tools/continuous/follow.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/units.h"
#include "rdb/dialect.h"
#include "resp/link_frames.h"
#include "resp/psync_reply.h"
#include "tools/backup/metadata.h"
#include "tools/backup/source.h"
#include "tools/continuous/catalog.h"
#include "tools/continuous/members_file.h"
#include "tools/continuous/pruner.h"
#include "tools/continuous/stream_signs.h"
#include "tools/continuous/users_log.h"
#include "tools/export/export.h"
#include "tools/restore/load.h"
#include "tools/restore/moment.h"

namespace quoris::tools::continuous {

namespace {

using persistence::JournalFiles;
using resp::PsyncReply;

class BackupFollower {
 public:
  BackupFollower(const BackupEnvironment& environment, const BackupOptions& options)
      : env_(environment),
        options_(options),
        source_(environment, options),
        catalog_{.disk = environment.disk, .directory = options.directory},
        pruner_(catalog_, options, [this](std::string_view line) { log(std::string(line)); }) {
    source_.newest_state = [this] { return catalog_.newest_state(); };
  }

  Status run() {
    Status ready = env_.disk.make_directory(options_.directory);
    if (ready) ready = catalog_.load();
    if (!ready) return ready;
    if (catalog_.bases.empty() && !catalog_.foreign.empty())
      return directory_in_use(options_.directory, catalog_.foreign.front());
    const auto lock = env_.disk.lock(options_.directory);
    if (!lock) return lock.error();
    const auto is_later = [this](const Base& base) { return base.time_ms >= options_.release_ms; };
    if (options_.release_ms > env_.edge.wall_ms() && std::ranges::none_of(catalog_.bases, is_later))
      return Error{Errc::invalid_argument, "--release needs a time in the past"};
    if (!start_uploads()) return disk_;
    if (const Status read = users_.load(catalog_); !read)
      log("WARNING: the earlier changes of users are lost: " + read.error().message);
    saved_members_ = read_members_file(env_.disk, options_.directory);
    if (!catalog_.bases.empty()) source_.resume(saved_members_);
    bool is_open = false;
    for (bool has_answered = !catalog_.bases.empty();;) {
      const Result<HostPort> address = source_.read_metadata(manifest_);
      if (address) note_source();
      // Opening prunes. Until the source answers, the backup may be the only copy of its data.
      if (address && !std::exchange(is_open, true) && !check_disk(open())) return disk_;
      has_answered = has_answered || address;
      const Error ended = address ? follow_at(*address).error() : address.error();
      if (journal_) check_disk(journal_->sync());
      if (!check_uploads()) return disk_;
      if (!has_answered || (!has_streamed_ && ended.code != Errc::io)) return ended;
      if (std::exchange(problem_, ended.message) != ended.message) log_retry(ended.message);
      source_.try_last(address ? *address : source_.client.addresses.front());
      env_.edge.pause(pause_us_);
      pause_us_ = std::min(2 * pause_us_, is_copying_ ? kCopyPauseMaxUs : kPauseMaxUs);
    }
  }

 private:
  static constexpr uint64_t kFirstPauseUs = 100'000;
  static constexpr uint64_t kPauseMaxUs = 2 * kUsPerSecond;
  // A failed full copy is expensive for the source.
  static constexpr uint64_t kCopyPauseMaxUs = 60 * kUsPerSecond;
  static constexpr uint64_t kBasePauseMaxUs = 16 * kCopyPauseMaxUs;
  static constexpr uint64_t kPruneIntervalBytes = Pruner::kFreeBytesMin / 4;

  void log(const std::string& line) const {
    env_.print(restore::format_time(env_.edge.wall_ms()) + " " + line);
  }

  // A source closes the stream at every role change, and a stream has no end to miss.
  void log_retry(std::string_view why) const {
    constexpr std::string_view kCutShort = " before the end";
    if (!is_copying_ && why.ends_with(kCutShort)) {
      why.remove_suffix(kCutShort.size());
      return log(fmt::format("reconnecting: {}, as at a switchover or restart", why));
    }
    log(fmt::format("trying again: {}", why));
  }

  // The first failure of the local disk ends the program, and so does a refused remote.
  bool check_disk(Status status) {
    if (disk_) disk_ = std::move(status);
    return disk_.has_value();
  }

  Status open() {
    if (Status pruned = prune(); !pruned || catalog_.bases.empty()) return pruned;
    const Base& base = catalog_.bases.back();
    auto journal = std::make_unique<JournalFiles>(catalog_.journal_of(base.history));
    Status opened = journal->open();
    if (opened && (journal->empty() || journal->end() < base.offset))
      opened = Error{Errc::corrupt, "the journal ends before " + base.name()};
    if (opened) {
      journal_ = std::move(journal);
    } else if (opened.error().code == Errc::corrupt) {
      log("WARNING: " + opened.error().message);
      return ok();
    }
    return opened;
  }

  // REQUIRES: a base exists.
  void save_members() {
    if (source_.known() == saved_members_) return;
    const Status saved = write_members_file(env_.disk, options_.directory, source_.known());
    if (!saved) return log("WARNING: cannot save the list of members: " + saved.error().message);
    saved_members_ = source_.known();
    if (env_.uploads != nullptr) env_.uploads->wake();
  }

  void note_source() {
    constexpr int64_t kSkewMaxS = 300;
    if (env_.uploads != nullptr) env_.uploads->note_restore(source_.restored_from());
    const int64_t skew_s = (env_.edge.wall_ms() - source_.now_ms()) / kMsPerSecond;
    const bool is_skewed = std::abs(skew_s) > kSkewMaxS;
    if (std::exchange(is_skewed_, is_skewed) || !is_skewed) return;
    log(
        fmt::format("WARNING: this machine's clock is {} s {} the source's. States get the "
                    "source's time, and expire by the earlier clock",
                    std::abs(skew_s), skew_s > 0 ? "ahead of" : "behind"));
  }

  // The stream carries no settings, so they are read every few seconds, along with the clock.
  void poll(Client& server) {
    constexpr int64_t kPollMs = 5 * kMsPerSecond;
    if (env_.is_stopping() && !std::exchange(has_seen_stop_, true)) poll_at_us_ = 0;
    if (env_.edge.monotonic_us() < poll_at_us_) return;
    const Status refreshed = source_.refresh(server);
    if (refreshed) note_source();
    if (refreshed && !options_.is_data_only) {
      const Result<std::vector<std::string>> settings = read_settings(server, env_.settings);
      if (settings && check_disk(journal_->sync())) {
        check_disk(users_.record_settings(catalog_, catalog_.bases.back().history, journal_->end(),
                                          *settings));
      }
      if (!settings && settings.error().code != Errc::io && !std::exchange(lacks_settings_, true))
        log("WARNING: cannot read the settings: " + settings.error().message);
    }
    poll_at_us_ = env_.edge.monotonic_us() +
                  static_cast<uint64_t>(std::min(kPollMs, options_.upload_interval_ms) * kUsPerMs);
  }

  // --- the remote -------------------------------------------------------------------------------

  // A full copy is expensive for the source, so a new backup briefly waits for a refusal.
  bool start_uploads() {
    if (env_.uploads == nullptr) return true;
    env_.uploads->start();
    const uint64_t until_us = env_.edge.monotonic_us() + 15 * kUsPerSecond;
    while (check_uploads() && catalog_.bases.empty() && !uploads_.has_tried &&
           env_.edge.monotonic_us() < until_us) {
      env_.edge.pause(kFirstPauseUs / 2);
    }
    return disk_.has_value();
  }

  bool check_uploads() {
    if (env_.uploads != nullptr) uploads_ = env_.uploads->status();
    return check_disk(uploads_.refusal);
  }

  // Returns true if a state before a gap is held, here or at the remote.
  bool report_held_states() {
    const Retention retention{.options = options_, .marks = catalog_.marks};
    const int64_t held_ms =
        std::max(retention.newest_held_ms(catalog_.kept_bases()), uploads_.held_ms);
    if (std::exchange(held_ms_, held_ms) != held_ms && held_ms != 0) {
      log("WARNING: keeping the state before a gap. Restore what you need, and then restart the "
          "backup with --release " +
          restore::format_time(held_ms));
    }
    return held_ms != 0;
  }

  // --- the stream -------------------------------------------------------------------------------

  // Always ends with an error.
  Status follow_at(const HostPort& address) {
    Client client(env_.edge, source_.client.at(address), [this] { acknowledge(); });
    return client.retry([&](Connection& connection) {
      Status done = synchronize(client, connection);
      if (!done) return done;
      save_members();
      log(fmt::format("following {} from offset {}", format_host_port(address), journal_->end()));
      has_streamed_ = true;
      is_copying_ = false;
      problem_.clear();
      acknowledge_at_us_ = poll_at_us_ = 0;
      heartbeat_ms_.reset();
      stream_ = &connection;
      Client polled(env_.edge, source_.client.at(address), [this] { keep_following(); });
      while (done) {
        poll(polled);
        done = receive();
        if (done) maintain(address);
      }
      stream_ = nullptr;
      return done;
    });
  }

  // Called while another connection waits.
  void keep_following() {
    acknowledge();
    if (stream_->has_input()) static_cast<void>(receive());
  }

  Result<PsyncReply> request_sync(Connection& connection, const JournalFiles* from) {
    const bool is_for_stream = stream_ == nullptr;
    const bool wants_users = is_for_stream && !options_.is_data_only;
    // Other servers may refuse these without harm.
    const auto quoris =
        connection.ask({"REPLCONF", "quoris", "1", "name", options_.directory, "remote",
                        options_.remote, "revocations", "1", "frames", wants_users ? "1" : "0"});
    is_quoris_ = quoris && quoris->text.starts_with("QUORIS");
    if (is_for_stream) frames_.reset();
    if (quoris && quoris->text.starts_with(resp::kFramedIdentity)) frames_.emplace();
    if (quoris && !is_quoris_)
      static_cast<void>(connection.ask({"REPLCONF", "version", rdb::kValkeyVersionAnnounced}));
    const auto allowed = connection.ask({"REPLCONF", "capa", "eof", "capa", "psync2"});
    if (!allowed) return allowed.error();
    if (allowed->text.starts_with("NOPERM")) return Error{Errc::invalid_argument, allowed->text};
    connection.send({"PSYNC", from != nullptr ? from->id() : "?",
                     from != nullptr ? std::to_string(from->end() + 1) : "-1"});
    Result<std::string_view> line = connection.read_line();
    while (line && line->empty()) line = connection.read_line();
    if (!line) return line.error();
    const std::optional<PsyncReply> reply = resp::parse_psync_reply(*line);
    if (reply && (reply->is_full || from != nullptr)) return *reply;
    const std::string why(line->substr(1));
    return Error{refuses_request_only(why) ? Errc::unsupported : Errc::io,
                 connection.close("PSYNC was refused: " + why).message};
  }

  Status synchronize(Client& client, Connection& connection) {
    const Result<PsyncReply> reply = request_sync(connection, journal_.get());
    if (!reply) return reply.error();
    if (!reply->is_full) {
      if (!reply->id.empty() && reply->id != journal_->id())
        check_disk(journal_->start(reply->id, journal_->end()));
      return disk_;
    }
    if (source_.is_continuation())
      log("continuing with the source that was restored from this backup's newest state");
    else if (!catalog_.bases.empty())
      log("WARNING: the journal can't be continued, so the backup has a gap until the next base");
    is_copying_ = true;
    const Base base{.history = catalog_.bases.empty() ? 1 : catalog_.bases.back().history + 1,
                    .offset = reply->offset,
                    .time_ms = source_.now_ms()};
    auto journal = std::make_unique<JournalFiles>(catalog_.journal_of(base.history));
    Status done = write_base(client, connection, base, [&] {
      if (manifest_.keys == 0 && base.history > 1 && (!journal_ || journal_->id() != reply->id)) {
        Status accepted = source_.check_empty_history();
        save_members();
        if (!accepted) return accepted;
      }
      std::erase(catalog_.marks.continuations, base.history);  // of an interrupted attempt
      if (source_.is_continuation()) catalog_.marks.continuations.push_back(base.history);
      if (base.history > 1) check_disk(catalog_.save_marks());
      check_disk(journal->start(reply->id, reply->offset));
      return disk_;
    });
    if (!done) return done;
    journal_ = std::move(journal);
    source_.note_copy();
    return done;
  }

  // Waits for some bytes, and stores them.
  Status receive() {
    acknowledge();
    if (!disk_) return disk_;
    const Result<std::string_view> bytes = stream_->read_some(UINT64_MAX);
    if (!bytes) return bytes.error();
    pause_us_ = kFirstPauseUs;
    if (!frames_) return append(*bytes);
    for (std::string_view rest = *bytes; !rest.empty() && disk_;) {
      const Result<resp::LinkFrameReader::Part> part = frames_->take(rest);
      if (!part) return stream_->close(part.error().message);
      if (const std::optional<resp::SourceUsers>& users = part->users) record_users(*users);
      if (!part->stream.empty()) check_disk(append(part->stream));
    }
    return disk_;
  }

  Status append(std::string_view bytes) {
    journal_->size_files_for(pruner_.size_limit());
    // Bytes from the source's backlog are older than their arrival.
    if (const auto time_ms = is_quoris_ ? last_heartbeat_ms(bytes) : std::nullopt)
      heartbeat_ms_ = time_ms;
    appended_ms_ = source_.now_ms();
    if (heartbeat_ms_) appended_ms_ = std::min(appended_ms_, *heartbeat_ms_ + kMsPerSecond);
    if (flush_finder_.finds_flush(bytes)) note_flush();
    check_disk(journal_->append(bytes, appended_ms_));
    unpruned_bytes_ += bytes.size();
    return disk_;
  }

  // A flush may arrive in many parts. The mark of the first one also covers the others.
  void note_flush() {
    const Base flush{.history = catalog_.bases.back().history,
                     .offset = journal_->end(),
                     .time_ms = appended_ms_};
    std::optional<Base>& last = catalog_.marks.flush;
    if (last && last->history == flush.history &&
        std::abs(flush.time_ms - last->time_ms) < kMsPerMinute) {
      return;
    }
    last = flush;
    check_disk(catalog_.save_marks());
  }

  // If the backup's user has lost ACL LIST, only deletions are recorded.
  void record_users(const resp::SourceUsers& users) {
    const uint64_t history = catalog_.bases.back().history;
    std::vector<std::string> lines = users.lines;
    if (lines.empty()) {
      lines = users_.users_before(history, UINT64_MAX).value_or(manifest_.users);
      std::erase_if(lines, [&users](const std::string& line) {
        return std::ranges::none_of(users.names, [&line](const std::string& name) {
          return line.starts_with("user " + name + ' ');
        });
      });
    }
    // The entry must not name an offset that a crash takes back.
    if (check_disk(journal_->sync()))
      check_disk(
          users_.record(catalog_, history, journal_->end(), lines, resp::deleted_users(users)));
  }

  // The source hears only of durable bytes.
  void acknowledge() {
    if (stream_ == nullptr || env_.edge.monotonic_us() < acknowledge_at_us_) return;
    if (!check_disk(journal_->sync()) || !check_uploads()) return;
    acknowledge_at_us_ = env_.edge.monotonic_us() + kUsPerSecond;
    std::string_view kind = "local-lag";
    int64_t state_ms = appended_ms_ != 0 ? appended_ms_ : catalog_.bases.back().time_ms;
    if (env_.uploads != nullptr) {
      kind = uploads_.current_ms == 0 ? "remote-wait" : "remote-lag";
      state_ms = uploads_.current_ms == 0 ? catalog_.bases.front().time_ms : uploads_.current_ms;
    }
    // The source raises the alerts. Redis ignores the words after the offset.
    stream_->send({"REPLCONF", "ACK", std::to_string(journal_->end()), "backup-held",
                   report_held_states() ? "1" : "0", kind, std::to_string(age_s(state_ms))});
    stream_->flush();
  }

  // A state ages by the monotonic clock, so a clock that is set back hides no lag.
  int64_t age_s(int64_t state_ms) {
    const int64_t now_ms = static_cast<int64_t>(env_.edge.monotonic_us()) / kUsPerMs;
    if (std::exchange(reported_ms_, state_ms) != state_ms)
      reported_since_ms_ = now_ms - std::max<int64_t>(source_.now_ms() - state_ms, 0);
    return (now_ms - reported_since_ms_) / kMsPerSecond;
  }

  // --- bases ------------------------------------------------------------------------------------

  // `prepare_journal` makes the journal durable up to the base.
  Status write_base(Client& client, Connection& connection, const Base& base,
                    const std::function<Status()>& prepare_journal) {
    const std::string path = catalog_.path_of(base);
    Status received = ok();
    Status done = write_whole_file(env_.disk, path, [&](const ByteSink& sink) {
      ArchiveWriter writer([&](std::string_view bytes) {
        unpruned_bytes_ += bytes.size();
        return sink(bytes);
      });
      const auto store = [&](std::string_view bytes) {
        check_disk(writer.add(bytes));
        return disk_ ? make_room_for(base) : disk_;
      };
      const Download download = receive_dump(client, connection, store, env_.print);
      received = add_to_manifest(download, manifest_);
      if (received) received = prepare_journal();
      if (!received) return received;
      manifest_.began_s = static_cast<uint64_t>(base.time_ms / kMsPerSecond);
      manifest_.libraries = download.summary.libraries;
      manifest_.stream_offset = base.offset;
      manifest_.stream_database = download.summary.stream_database;
      const Status finished = writer.finish(manifest_);
      return finished ? env_.check_file(path + ".part") : finished;
    });
    if (!received || !check_disk(done)) return done;
    log("new base: " + describe_contents(manifest_));
    newest_base_us_ = env_.edge.monotonic_us();
    check_disk(prune());
    if (env_.uploads != nullptr) env_.uploads->wake();
    return disk_;
  }

  // Uses a second connection, so that the journal has no gap and stays current meanwhile.
  Status add_base(const HostPort& address) {
    const auto on_wait = [this] { keep_following(); };
    if (const auto read = source_.read_metadata(manifest_, on_wait); !read) return read.error();
    Client client(env_.edge, source_.client.at(address), on_wait);
    return client.retry([&](Connection& connection) -> Status {
      const uint64_t offset_min = std::min(journal_->end(), catalog_.bases.back().offset + 1);
      const Result<PsyncReply> reply = request_sync(connection, nullptr);
      if (!reply) return reply.error();
      if (reply->id != journal_->id()) return connection.close("the replication id has changed");
      if (reply->offset < offset_min)
        return connection.close("it offers an old snapshot, which another follower still reads");
      const Base base{.history = catalog_.bases.back().history,
                      .offset = reply->offset,
                      .time_ms = source_.now_ms()};
      return write_base(client, connection, base, [&] {
        // Otherwise Quoris counts the copy as failed, and delays the next ones.
        connection.send({"REPLCONF", "ACK", std::to_string(base.offset)});
        connection.flush();
        connection.close("the base has arrived");
        Status done = ok();
        while (done && journal_->end() < base.offset) done = receive();
        return check_disk(journal_->sync()) ? done : disk_;
      });
    });
  }

  void maintain(const HostPort& address) {
    const uint64_t now_us = env_.edge.monotonic_us();
    const bool has_grown =
        unpruned_bytes_ > std::min(pruner_.size_limit() / 16, kPruneIntervalBytes);
    if (has_grown && env_.uploads != nullptr) env_.uploads->wake();
    if ((has_grown || now_us >= prune_at_us_) && !check_disk(prune())) return;
    const Base& newest = catalog_.bases.back();
    // Only a base lets older journal files go, but it saves nothing if it is larger than they are.
    // A base whose time is far ahead comes from a wrong clock, and is replaced too.
    const bool is_due = std::abs(source_.now_ms() - newest.time_ms) >= options_.base_interval_ms ||
                        journal_->disk_bytes_from(newest.offset) >
                            std::max(pruner_.size_limit() / 4, pruner_.newest_base_bytes());
    if (!is_due || now_us < retry_base_at_us_ || env_.is_stopping()) return;
    const Status added = add_base(address);
    save_members();
    base_pause_us_ = added ? 0 : std::clamp(2 * base_pause_us_, kCopyPauseMaxUs, kBasePauseMaxUs);
    retry_base_at_us_ = env_.edge.monotonic_us() + base_pause_us_;
    if (added) return;
    log(fmt::format("WARNING: no new base, trying again in {} s: {}", base_pause_us_ / kUsPerSecond,
                    added.error().message));
  }

  // --- old files --------------------------------------------------------------------------------

  Status prune(std::string unfinished_base = {}) {
    unpruned_bytes_ = 0;
    const uint64_t now_us = env_.edge.monotonic_us();
    prune_at_us_ = now_us + static_cast<uint64_t>(std::min(kMsPerMinute, options_.retention_ms)) *
                                uint64_t{kUsPerMs};
    Status done = pruner_.prune(
        {.now_ms = std::min(source_.now_ms(), env_.edge.wall_ms()),
         .quiet_ms = static_cast<int64_t>(now_us - newest_base_us_) / kUsPerMs},
        {.journal = stream_ != nullptr ? journal_.get() : nullptr,
         .base = std::move(unfinished_base),
         .uploaded_bases = env_.uploads != nullptr ? &uploads_.uploaded_bases : nullptr});
    if (done && catalog_.bases.empty() && journal_)
      return Error{Errc::not_found, "the bases were removed from " + options_.directory};
    return done;
  }

  // A base may be much larger than the last. If it doesn't fit, the journal goes on without it.
  Status make_room_for(const Base& base) {
    if (unpruned_bytes_ < kPruneIntervalBytes) return ok();
    if (!check_disk(prune(base.name() + ".part"))) return disk_;
    if (stream_ == nullptr || pruner_.has_free(2 * kPruneIntervalBytes)) return ok();
    return Error{Errc::no_space, "the disk has no room for a second base"};
  }

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  BackupSource source_;
  Catalog catalog_;
  Pruner pruner_;
  Manifest manifest_;
  KnownMembers saved_members_;
  std::unique_ptr<JournalFiles> journal_;  // of the newest base; null: a full copy is needed
  Connection* stream_ = nullptr;
  std::optional<resp::LinkFrameReader> frames_;  // if the stream comes in frames
  UsersLog users_;
  FlushFinder flush_finder_;
  UploadStatus uploads_;
  // These are times of the source.
  std::optional<int64_t> heartbeat_ms_;  // the last one of this connection
  int64_t appended_ms_ = 0;
  int64_t reported_ms_ = 0;
  int64_t reported_since_ms_ = 0;  // the same moment, by the monotonic clock
  int64_t held_ms_ = 0;            // as last logged
  Status disk_ = ok();
  std::string problem_;
  uint64_t unpruned_bytes_ = 0;
  uint64_t pause_us_ = kFirstPauseUs;
  uint64_t base_pause_us_ = 0;
  uint64_t acknowledge_at_us_ = 0;
  uint64_t prune_at_us_ = 0;
  uint64_t retry_base_at_us_ = 0;
  uint64_t poll_at_us_ = 0;
  uint64_t newest_base_us_ = env_.edge.monotonic_us();
  bool is_quoris_ = false;
  bool is_skewed_ = false;
  bool has_seen_stop_ = false;
  bool lacks_settings_ = false;
  bool has_streamed_ = false;
  bool is_copying_ = false;
};

}  // namespace

Status follow(const BackupEnvironment& environment, const BackupOptions& options) {
  return BackupFollower(environment, options).run();
}

}  // namespace quoris::tools::continuous

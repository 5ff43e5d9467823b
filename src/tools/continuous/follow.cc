#include "tools/continuous/follow.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/units.h"
#include "persistence/paths.h"
#include "resp/psync_reply.h"
#include "tools/backup/source.h"
#include "tools/continuous/catalog.h"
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
        catalog_{.disk = environment.disk, .directory = options.directory} {}

  Status run() {
    Status ready = env_.disk.make_directory(options_.directory);
    if (ready) ready = catalog_.load();
    if (!ready) return ready;
    if (catalog_.bases.empty() && !catalog_.foreign.empty())
      return directory_in_use(options_.directory, catalog_.foreign.front());
    const auto lock = env_.disk.lock(options_.directory);
    if (!lock) return lock.error();
    if (Status opened = open(); !opened) return opened;
    for (bool has_answered = !catalog_.bases.empty();;) {
      const Result<HostPort> address = source_.read_metadata(manifest_);
      has_answered = has_answered || address;
      const Error ended = address ? follow_at(*address).error() : address.error();
      if (journal_) check_disk(journal_->sync());
      if (!disk_) return disk_;
      if (!has_answered || (!has_streamed_ && ended.code != Errc::io)) return ended;
      if (std::exchange(problem_, ended.message) != ended.message)
        log("trying again: " + ended.message);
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
  static constexpr uint64_t kPruneIntervalUs = 60 * kUsPerSecond;
  // Kept free besides the space for the next base.
  static constexpr uint64_t kFreeBytesMin = uint64_t{64} << 20;

  void log(const std::string& line) const {
    env_.print(restore::format_time(env_.edge.wall_ms()) + " " + line);
  }

  // The first failure of the local disk ends the program.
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

  // --- the stream -------------------------------------------------------------------------------

  // Always ends with an error.
  Status follow_at(const HostPort& address) {
    Client client(env_.edge, source_.client.at(address), [this] { acknowledge(); });
    return client.retry([&](Connection& connection) {
      Status done = synchronize(client, connection);
      if (!done) return done;
      log(fmt::format("following {} from offset {}", format_host_port(address), journal_->end()));
      has_streamed_ = true;
      is_copying_ = false;
      problem_.clear();
      acknowledge_at_us_ = 0;
      stream_ = &connection;
      while (done) {
        done = receive();
        if (done) maintain(address);
      }
      stream_ = nullptr;
      return done;
    });
  }

  static Result<PsyncReply> request_sync(Connection& connection, const JournalFiles* from) {
    // Older servers refuse these, which does no harm. Valkey sends field TTLs only to version 9.
    const auto quoris = connection.ask({"REPLCONF", "quoris", "1"});
    if (quoris && !quoris->text.starts_with("QUORIS"))
      static_cast<void>(connection.ask({"REPLCONF", "version", "9.0.0"}));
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
    if (!catalog_.bases.empty())
      log("WARNING: the journal can't be continued, so the backup has a gap until the next base");
    is_copying_ = true;
    const Base base{.history = catalog_.bases.empty() ? 1 : catalog_.bases.back().history + 1,
                    .offset = reply->offset,
                    .time_ms = env_.edge.wall_ms()};
    auto journal = std::make_unique<JournalFiles>(catalog_.journal_of(base.history));
    Status done = write_base(client, connection, base, [&] {
      check_disk(journal->start(reply->id, reply->offset));
      return disk_;
    });
    if (done) journal_ = std::move(journal);
    return done;
  }

  // Waits for some bytes, and stores them.
  Status receive() {
    acknowledge();
    if (!disk_) return disk_;
    const Result<std::string_view> bytes = stream_->read_some(UINT64_MAX);
    if (!bytes) return bytes.error();
    pause_us_ = kFirstPauseUs;
    journal_->size_files_for(size_limit());
    check_disk(journal_->append(*bytes, env_.edge.wall_ms()));
    unpruned_bytes_ += bytes->size();
    return disk_;
  }

  // The source hears only of durable bytes.
  void acknowledge() {
    if (stream_ == nullptr || env_.edge.monotonic_us() < acknowledge_at_us_) return;
    if (!check_disk(journal_->sync())) return;
    acknowledge_at_us_ = env_.edge.monotonic_us() + kUsPerSecond;
    stream_->send({"REPLCONF", "ACK", std::to_string(journal_->end())});
    stream_->flush();
  }

  // --- bases ------------------------------------------------------------------------------------

  // `prepare_journal` makes the journal durable up to the base.
  Status write_base(Client& client, Connection& connection, const Base& base,
                    const std::function<Status()>& prepare_journal) {
    const std::string path = catalog_.path_of(base);
    Status received = ok();
    Status done = write_whole_file(env_.disk, path, [&](const ByteSink& sink) {
      ArchiveWriter writer(sink);
      const auto store = [&](std::string_view bytes) {
        check_disk(writer.add(bytes));
        return disk_;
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
    check_disk(prune());
    return disk_;
  }

  // Uses a second connection, so that the journal has no gap and stays current meanwhile.
  Status add_base(const HostPort& address) {
    const auto keep_following = [this] {
      acknowledge();
      if (stream_->has_input()) static_cast<void>(receive());
    };
    if (const auto read = source_.read_metadata(manifest_, keep_following); !read)
      return read.error();
    Client client(env_.edge, source_.client.at(address), keep_following);
    return client.retry([&](Connection& connection) -> Status {
      const Result<PsyncReply> reply = request_sync(connection, nullptr);
      if (!reply) return reply.error();
      if (reply->id != journal_->id()) return connection.close("the replication id has changed");
      const Base base{.history = catalog_.bases.back().history,
                      .offset = reply->offset,
                      .time_ms = env_.edge.wall_ms()};
      return write_base(client, connection, base, [&] {
        connection.close("the base has arrived");
        Status done = ok();
        while (done && journal_->end() < base.offset) done = receive();
        return check_disk(journal_->sync()) ? done : disk_;
      });
    });
  }

  [[nodiscard]] uint64_t size_limit() const {
    constexpr uint64_t kDefaultBytes = uint64_t{10} << 30;
    constexpr uint64_t kDefaultBases = 10;
    if (options_.bytes_max > 0) return options_.bytes_max;
    return std::max(kDefaultBytes, kDefaultBases * largest_base_bytes_);
  }

  void maintain(const HostPort& address) {
    const uint64_t now_us = env_.edge.monotonic_us();
    const bool has_grown = unpruned_bytes_ > std::min(size_limit() / 16, kFreeBytesMin / 2);
    if ((has_grown || now_us >= prune_at_us_) && !check_disk(prune())) return;
    const Base& newest = catalog_.bases.back();
    // Only a base lets older journal files go, but it saves nothing if it is larger than they are.
    const bool is_due =
        env_.edge.wall_ms() >= newest.time_ms + options_.base_interval_ms ||
        journal_->disk_bytes_from(newest.offset) > std::max(size_limit() / 4, base_bytes_);
    if (!is_due || now_us < retry_base_at_us_) return;
    const Status added = add_base(address);
    if (added) return;
    log("WARNING: no new base, trying again in a minute: " + added.error().message);
    retry_base_at_us_ = env_.edge.monotonic_us() + kCopyPauseMaxUs;
  }

  // --- old files --------------------------------------------------------------------------------

  Status prune() {
    unpruned_bytes_ = 0;
    prune_at_us_ = env_.edge.monotonic_us() + kPruneIntervalUs;
    for (;;) {
      Status done = catalog_.load();
      if (done) done = remove_unneeded();
      if (!done) return done;
      const std::vector<Base>& bases = catalog_.bases;
      if (bases.empty() && journal_)
        return Error{Errc::not_found, "the bases were removed from " + options_.directory};
      if (bases.empty()) return ok();
      base_bytes_ = size_of(bases.back().name());
      for (const Base& base : bases)
        largest_base_bytes_ = std::max(largest_base_bytes_, size_of(base.name()));
      const std::string_view reason = reason_to_prune();
      if (reason.empty()) return ok();
      done = env_.disk.remove(catalog_.path_of(bases.front()));
      if (done) done = env_.disk.sync_directory(options_.directory);
      if (!done) return done;
      log(fmt::format("removing the files before {}: {}", restore::format_time(bases[1].time_ms),
                      reason));
    }
  }

  Status remove_unneeded() {
    for (const std::string& name : catalog_.leftovers) {
      Status removed = env_.disk.remove(persistence::join(options_.directory, name));
      if (!removed) return removed;
    }
    if (catalog_.bases.empty()) return ok();
    const Base& oldest = catalog_.bases.front();
    if (stream_ != nullptr && oldest.history == catalog_.bases.back().history)
      return journal_->remove_before(oldest.offset);
    JournalFiles journal = catalog_.journal_of(oldest.history);
    static_cast<void>(journal.open());  // damaged files are listed too
    return journal.remove_before(oldest.offset);
  }

  // Returns an empty string if the oldest base stays.
  [[nodiscard]] std::string_view reason_to_prune() const {
    if (catalog_.bases.size() < 2) return {};
    if (catalog_.bases[1].time_ms + options_.retention_ms <= env_.edge.wall_ms())
      return "they are older than --retention";
    uint64_t bytes = 0;
    if (const auto names = env_.disk.list(options_.directory)) {
      for (const std::string& name : *names) bytes += size_of(name);
    }
    if (bytes > size_limit()) return "the backup exceeds --max-size-mb";
    const Result<uint64_t> free = env_.disk.free_bytes(options_.directory);
    return free && *free < base_bytes_ + kFreeBytesMin ? "the disk is almost full" : "";
  }

  [[nodiscard]] uint64_t size_of(const std::string& name) const {
    const auto file = env_.disk.open(persistence::join(options_.directory, name), Disk::Open::read);
    if (!file) return 0;
    const Result<uint64_t> size = (*file)->size();
    return size ? *size : 0;
  }

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  BackupSource source_;
  Catalog catalog_;
  Manifest manifest_;
  std::unique_ptr<JournalFiles> journal_;  // of the newest base; null: a full copy is needed
  Connection* stream_ = nullptr;
  Status disk_ = ok();
  std::string problem_;
  uint64_t base_bytes_ = 0;
  uint64_t largest_base_bytes_ = 0;  // so that a flush doesn't lower the default limit
  uint64_t unpruned_bytes_ = 0;
  uint64_t pause_us_ = kFirstPauseUs;
  uint64_t acknowledge_at_us_ = 0;
  uint64_t prune_at_us_ = 0;
  uint64_t retry_base_at_us_ = 0;
  bool has_streamed_ = false;
  bool is_copying_ = false;
};

}  // namespace

Status follow(const BackupEnvironment& environment, const BackupOptions& options) {
  return BackupFollower(environment, options).run();
}

}  // namespace quoris::tools::continuous

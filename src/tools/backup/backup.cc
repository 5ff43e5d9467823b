#include "tools/backup/backup.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "persistence/paths.h"
#include "tools/backup/source.h"
#include "tools/continuous/follow.h"
#include "tools/export/export.h"
#include "tools/remote/single.h"
#include "tools/restore/load.h"
#include "tools/restore/moment.h"

namespace quoris::tools {

namespace {

// A failover costs one attempt, and the node's return a few more, as primaries move back to it.
constexpr int kBackupAttempts = 10;
constexpr uint64_t kBackupPauseUs = 500'000;  // times the number of failed attempts

class BackupRun {
 public:
  BackupRun(const BackupEnvironment& environment, const BackupOptions& options)
      : env_(environment), options_(options), source_(environment, options) {}

  Status run() {
    const bool has_remote = !options_.remote.empty();
    Result<std::vector<std::string>> ready = std::vector<std::string>();
    if (has_remote) ready = remote::check_remote(env_, options_);
    // An absent store does not prevent the local backup.
    if (!ready && (ready.error().code != Errc::io || options_.directory.empty()))
      return ready.error();
    Status done = options_.directory == "-"    ? attempt(env_.standard_output)
                  : options_.directory.empty() ? write_temporary()
                                               : write_directory();
    if (done) env_.print("backed up " + describe_contents(manifest_));
    if (!done || !has_remote) return done;
    if (!ready) ready = remote::check_remote(env_, options_);
    if (!ready) return ready.error();
    if (!options_.directory.empty())
      archive_ = env_.map(persistence::join(options_.directory, kArchiveName));
    if (!archive_) return archive_.error();
    return remote::upload_single(
        env_, options_, source_,
        {.archive = archive_->file, .began_ms = began_ms_, .seen = *ready});
  }

 private:
  Status write_temporary() {
    return with_retries([this]() -> Status {
      archive_ = env_.spool([this](const ByteSink& sink) { return attempt(sink); });
      if (!archive_) return archive_.error();
      const Result<Archive> read_back = Archive::open(archive_->file);
      return read_back ? ok() : Status(read_back.error());
    });
  }

  Status write_directory() {
    const std::string& directory = options_.directory;
    if (Status made = env_.disk.make_directory(directory); !made) return made;
    if (Status unused = check_unused(); !unused) return unused;
    const auto lock = env_.disk.lock(directory);
    if (!lock) return lock.error();
    Status done = check_unused();  // another backup may have ended just before the lock
    if (done) done = write_file(persistence::join(directory, kArchiveName));
    if (done) static_cast<void>(env_.disk.remove(persistence::join(directory, "LOCK")));
    return done;
  }

  // Accepts only the leftovers of a failed backup.
  [[nodiscard]] Status check_unused() const {
    const Result<std::vector<std::string>> names = env_.disk.list(options_.directory);
    if (!names) return names.error();
    for (const std::string& name : *names) {
      if (name == "LOCK" || name == fmt::format("{}.part", kArchiveName)) continue;
      return directory_in_use(options_.directory, name);
    }
    return ok();
  }

  Status write_file(const std::string& path) {
    return with_retries([&] {
      return write_whole_file(env_.disk, path, [&](const ByteSink& sink) {
        const Status written = attempt(sink);
        return written ? env_.check_file(path + ".part") : written;
      });
    });
  }

  Status with_retries(const std::function<Status()>& write) {
    const uint64_t patience_us = options_.server.client.patience_us;
    progress_us_ = env_.edge.monotonic_us();
    for (int attempts = 1;; ++attempts) {
      may_retry_ = false;
      Status done = write();
      const uint64_t pause_us = kBackupPauseUs * static_cast<uint64_t>(attempts);
      const bool is_stalled = env_.edge.monotonic_us() + pause_us > progress_us_ + patience_us;
      if (done || !may_retry_ || attempts == kBackupAttempts || is_stalled) return done;
      env_.print(fmt::format("starting again: {}", done.error().message));
      env_.edge.pause(pause_us);
      source_.client.patience_us = patience_us;
    }
  }

  Status attempt(const ByteSink& sink) {
    const Result<HostPort> address = source_.read_metadata(manifest_);
    if (!address) return address.error();
    began_ms_ = source_.now_ms();
    ArchiveWriter writer(sink);
    const Download download = download_dump(
        env_.edge, source_.client.at(*address),
        [&writer](std::string_view bytes) { return writer.add(bytes); }, env_.print);
    // A frozen node uses up the time limit, but another member may do better.
    const bool may_fail_over = download.is_disconnected && !std::exchange(has_failed_over_, true);
    if (download.keys > 0 || may_fail_over) progress_us_ = env_.edge.monotonic_us();
    may_retry_ = download.is_interrupted || download.is_disconnected;
    if (download.is_disconnected) source_.try_last(*address);
    if (Status added = add_to_manifest(download, manifest_); !added) return added;
    return writer.finish(manifest_);
  }

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  BackupSource source_;
  Manifest manifest_;
  Result<TemporaryFile> archive_ = TemporaryFile();  // for the upload
  int64_t began_ms_ = 0;
  uint64_t progress_us_ = 0;
  bool has_failed_over_ = false;
  bool may_retry_ = false;
};

Status read_remote_flags(const Arguments& arguments, BackupOptions& options) {
  for (const std::string_view flag : {"init", "unencrypted", "upload-interval"}) {
    if (arguments.has(flag) && options.remote.empty())
      return arguments.error(fmt::format("--{} needs --remote", flag));
  }
  if (!options.remote.empty() && options.directory == "-")
    return arguments.error("--remote can't be combined with standard output");
  options.starts_remote = arguments.has("init");
  options.is_unencrypted = arguments.has("unencrypted");
  if (options.upload_interval_ms <= kMsPerMinute) return ok();
  return arguments.error("--upload-interval may be at most 1m");
}

// A service keeps its flags, so a time that moves would release the states before later gaps.
Status read_release_flag(const Arguments& arguments, BackupOptions& options) {
  if (!arguments.has("release")) return ok();
  constexpr int64_t kAnotherNowMs = int64_t{1} << 40;
  const std::string time = arguments.last("release");
  options.release_ms = restore::parse_time(time, kAnotherNowMs).value_or(0);
  if (options.release_ms > 0 && restore::parse_time(time, 2 * kAnotherNowMs) == options.release_ms)
    return ok();
  return arguments.error("--release needs the date and time that the backup has logged");
}

Status read_follow_flags(const Arguments& arguments, BackupOptions& options) {
  options.has_retention = arguments.has("retention");
  if (options.has_retention && !options.follows && options.remote.empty())
    return arguments.error("--retention needs --follow or --remote");
  for (const std::string_view flag :
       {"base-interval", "max-size-mb", "new-source", "upload-interval"}) {
    if (arguments.has(flag) && !options.follows)
      return arguments.error(fmt::format("--{} needs --follow", flag));
  }
  if (options.follows && (options.directory == "-" || options.directory.empty()))
    return arguments.error("--follow needs a directory");
  for (const auto& [flag, value] : {std::pair{"retention", &options.retention_ms},
                                    std::pair{"base-interval", &options.base_interval_ms},
                                    std::pair{"upload-interval", &options.upload_interval_ms}}) {
    if (!arguments.has(flag)) continue;
    *value = restore::parse_duration(arguments.last(flag)).value_or(0);
    if (*value < kMsPerSecond)
      return arguments.error(fmt::format("--{} needs a duration such as 30m, 6h or 7d", flag));
  }
  const Result<uint64_t> megabytes = arguments.number("max-size-mb", 0);
  if (!megabytes) return megabytes.error();
  if (*megabytes == 0 && arguments.has("max-size-mb"))
    return arguments.error("--max-size-mb must be at least 1");
  options.bytes_max = *megabytes << 20;
  options.new_source = arguments.last("new-source");
  return read_release_flag(arguments, options);
}

Status forget_backup(const BackupEnvironment& environment, const BackupOptions& options) {
  Client::Options at_once = options.server.client;
  at_once.patience_us = 0;
  Client server(environment.edge, at_once, [] {});
  const Result<resp::Value> reply = server.query({"REPLCONF", "forget-backup", options.forgotten});
  if (!reply) return reply.error();
  environment.print("forgot the backup " + options.forgotten + "; its files stay");
  return ok();
}

}  // namespace

Syntax backup_syntax() {
  return {
      .command = "backup",
      .usage = "--from HOST:PORT DIR|- [--remote NAME:PATH] [option]...",
      .about =
          "Backs up a running node or its whole cluster: keys, functions, users and\n"
          "cluster-wide settings, with whole transactions. DIR is a new or empty directory;\n"
          "- is standard output. `quoris check` verifies a backup; `quoris restore` loads it.\n"
          "With --remote, a single backup needs no DIR.\n",
      .operands_max = 1,
      .flags = {
          kFromFlag,
          {"data-only", "", "leaves out users and settings"},
          {"follow", "",
           "keeps the backup current until it is stopped, and resumes one that is in DIR"},
          {"remote", "NAME:PATH", "also keeps the backup in this `crypt` remote of rclone"},
          {"init", "", "with --remote: starts an empty remote, unless DIR has uploaded before"},
          {"unencrypted", "", "with --remote: accepts a remote that doesn't encrypt"},
          {"upload-interval", "DURATION",
           "with --follow and --remote: the time between uploads; by default 20s"},
          {"retention", "DURATION",
           "with --follow: how far back a restore can go; by default any moment of a day, and "
           "daily states of a week. With only --remote: removes older single backups there, "
           "except the last three"},
          {"forget", "NAME",
           "only makes the source forget a stopped continuous backup that `quoris status` lists"},
          {"release", "TIME", "lets the states before the gaps up to this time expire"},
          {"base-interval", "DURATION",
           "with --follow: the time between full copies; by default 6h"},
          {"new-source", "ID",
           "with --follow: lets this other cluster or server continue the backup in DIR"},
          {"max-size-mb", "NUMBER",
           "with --follow: above this size the oldest files are removed; by default 10 GiB, or ten "
           "full copies if that is more"}}};
}

Result<BackupOptions> backup_options(const Arguments& arguments) {
  const Result<std::string> remote = arguments.remote();
  if (!remote) return remote.error();
  const std::string forgotten = arguments.last("forget");
  const bool has_target = !arguments.operands.empty() || !remote->empty();
  if (has_target && !forgotten.empty()) return arguments.error("--forget takes no backup");
  if (!has_target && forgotten.empty())
    return arguments.error("name a new directory, or - for standard output");
  const Result<Endpoint> server = arguments.endpoint_of(kFromFlag);
  if (!server) return server.error();
  BackupOptions options{.directory = arguments.operands.empty() ? "" : arguments.operands.front(),
                        .server = *server,
                        .remote = *remote,
                        .forgotten = forgotten,
                        .is_data_only = arguments.has("data-only"),
                        .follows = arguments.has("follow")};
  if (const Status read = read_follow_flags(arguments, options); !read) return read.error();
  if (const Status read = read_remote_flags(arguments, options); !read) return read.error();
  return options;
}

Error directory_in_use(const std::string& directory, const std::string& file) {
  return {Errc::already_exists,
          fmt::format("{} already holds {}; name a new directory", directory, file)};
}

Status run_backup(const BackupEnvironment& environment, const BackupOptions& options) {
  if (!options.forgotten.empty()) return forget_backup(environment, options);
  if (options.follows) return continuous::follow(environment, options);
  return BackupRun(environment, options).run();
}

}  // namespace quoris::tools

#include "tools/backup/backup.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "persistence/paths.h"
#include "tools/backup/metadata.h"
#include "tools/common/download.h"
#include "tools/common/replies.h"
#include "tools/export/export.h"
#include "tools/restore/load.h"

namespace quoris::tools {

namespace {

// A failover costs one attempt, and the node's return a few more, as primaries move back to it.
constexpr int kBackupAttempts = 10;
constexpr uint64_t kBackupPauseUs = 500'000;  // times the number of failed attempts

class BackupRun {
 public:
  BackupRun(const BackupEnvironment& environment, const BackupOptions& options)
      : env_(environment), options_(options), source_(options.server.client) {
    source_.patience_us = 0;  // a mistyped address fails at once
  }

  Status run() {
    Status done = options_.directory == "-" ? attempt(env_.standard_output) : write_directory();
    if (done) env_.print("backed up " + describe_contents(manifest_));
    return done;
  }

 private:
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
      return Error{Errc::already_exists, fmt::format("{} already holds {}; name a new directory",
                                                     options_.directory, name)};
    }
    return ok();
  }

  Status write_file(const std::string& path) {
    const uint64_t patience_us = options_.server.client.patience_us;
    progress_us_ = env_.edge.monotonic_us();
    for (int attempts = 1;; ++attempts) {
      may_retry_ = false;
      Status done = write_whole_file(env_.disk, path, [&](const ByteSink& sink) {
        const Status written = attempt(sink);
        return written ? env_.check_file(path + ".part") : written;
      });
      const uint64_t pause_us = kBackupPauseUs * static_cast<uint64_t>(attempts);
      const bool is_stalled = env_.edge.monotonic_us() + pause_us > progress_us_ + patience_us;
      if (done || !may_retry_ || attempts == kBackupAttempts || is_stalled) return done;
      env_.print(fmt::format("starting again: {}", done.error().message));
      env_.edge.pause(pause_us);
      source_.patience_us = patience_us;
    }
  }

  Status attempt(const ByteSink& sink) {
    manifest_ = {.began_s = static_cast<uint64_t>(env_.edge.clock.wall_us() / 1'000'000)};
    const Result<HostPort> address = read_metadata();
    if (!address) return address.error();
    ArchiveWriter writer(sink);
    const Download download = download_dump(
        env_.edge, source_.at(*address),
        [&writer](std::string_view bytes) { return writer.add(bytes); }, env_.print);
    // A frozen node uses up the time limit, but another member may do better.
    const bool may_fail_over = download.is_disconnected && !std::exchange(has_failed_over_, true);
    if (download.keys > 0 || may_fail_over) progress_us_ = env_.edge.monotonic_us();
    may_retry_ = download.is_interrupted || download.is_disconnected;
    if (download.is_disconnected) {
      std::erase(source_.addresses, *address);
      source_.addresses.push_back(*address);
    }
    if (!download.status) return download.status;
    if (download.unsupported_keys > 0) {
      return Error{Errc::unsupported,
                   fmt::format("the source has {} that this release could not restore",
                               counted(download.unsupported_keys, "key"))};
    }
    manifest_.keys = download.keys;
    manifest_.databases = download.databases;
    return writer.finish(manifest_);
  }

  // Returns the address of the node that has answered.
  Result<HostPort> read_metadata() {
    Client server(env_.edge, source_, [] {});
    if (const Status read = read_libraries(server, manifest_); !read) return read.error();
    if (!options_.is_data_only) {
      if (const Status read = read_users_and_settings(server, env_.settings, manifest_); !read) {
        return Error{read.error().code,
                     read.error().message + "\n--data-only leaves out users and settings"};
      }
    }
    if (const Status read = read_members(server); !read) return read.error();
    return server.address();
  }

  // Learns the fallback addresses. A standalone node, or a user without NODES, yields none.
  Status read_members(Client& server) {
    const Result<resp::Value> nodes = server.call({"NODES", "FULL"});
    if (!nodes) return nodes.error();
    // Behind a tunnel or a mapped port, a member's address may lead to another server.
    const auto is_known = [this](const resp::Value& node) {
      return members_.contains(field_of(node, "id").text);
    };
    if (!members_.empty() && std::ranges::none_of(nodes->items, is_known)) {
      return Error{Errc::invalid_argument,
                   format_host_port(server.address()) +
                       " is not a member of the cluster at which the backup began"};
    }
    for (const resp::Value& node : nodes->items) {
      members_.insert(field_of(node, "id").text);
      const Result<HostPort> address = parse_host_port(field_of(node, "client-address").text);
      if (address && std::ranges::count(source_.addresses, *address) == 0) {
        source_.addresses.push_back(*address);
      }
      if (!field_of(node, "program").text.starts_with("0.1.")) continue;
      env_.print(
          fmt::format("WARNING: {} runs release 0.1, so the backup may hold part of a transaction",
                      field_of(node, "name").text));
    }
    return ok();
  }

  const BackupEnvironment& env_;
  const BackupOptions& options_;
  Client::Options source_;
  std::set<std::string> members_;
  Manifest manifest_;
  uint64_t progress_us_ = 0;
  bool has_failed_over_ = false;
  bool may_retry_ = false;
};

}  // namespace

Syntax backup_syntax() {
  return {
      .command = "backup",
      .usage = "--from HOST:PORT DIR|- [option]...",
      .about =
          "Backs up a running node or its whole cluster: keys, functions, users and\n"
          "cluster-wide settings, with whole transactions. DIR is a new or empty directory;\n"
          "- is standard output. `quoris check` verifies a backup; `quoris restore` loads it.\n",
      .operands_max = 1,
      .flags = {kFromFlag, {"data-only", "", "leaves out users and settings"}}};
}

Result<BackupOptions> backup_options(const Arguments& arguments) {
  if (arguments.operands.empty())
    return arguments.error("name a new directory, or - for standard output");
  const Result<Endpoint> server = arguments.endpoint_of(kFromFlag);
  if (!server) return server.error();
  return BackupOptions{.directory = arguments.operands.front(),
                       .server = *server,
                       .is_data_only = arguments.has("data-only")};
}

Status run_backup(const BackupEnvironment& environment, const BackupOptions& options) {
  return BackupRun(environment, options).run();
}

}  // namespace quoris::tools

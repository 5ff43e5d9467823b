#include "tools/export/export.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "rdb/dialect.h"
#include "rdb/payload.h"
#include "tools/common/download.h"
#include "tools/common/site.h"

namespace quoris::tools {

namespace {

constexpr int kExportAttempts = 3;

// Older servers refuse this one's form of a stream, whereas this one would crash on theirs.
constexpr std::string_view kDefaultTarget = "redis-8.8";

void report_export(const Download& download, const std::string& path, const LineSink& print) {
  print(fmt::format("exported {} to {}", counted(download.keys, "key"), path));
  if (download.summary.rdb_version == rdb::kVersionOfRedis88) {
    print("the file needs Redis 8.8 or later; for another server, name it, as in --for redis-7.4");
  } else if (download.idmp_streams > 0) {
    print(fmt::format("the file needs Redis 8.6 or later: {} streams use IDMP",
                      download.idmp_streams));
  } else if (download.timed_hashes > 0) {
    print(fmt::format("the file needs Redis 7.4 or later: {} hashes have fields with a TTL",
                      download.timed_hashes));
  }
}

Status check_export_source(const Client::Edge& edge, Client::Options source) {
  source.patience_us = 0;
  Client server(edge, std::move(source), [] {});
  return refuse_one_shard(server);
}

}  // namespace

Status write_whole_file(Disk& disk, const std::string& path, const Producer& produce) {
  const std::string part = path + ".part";
  if (Status removed = disk.remove(part); !removed) return removed;
  const auto file = disk.open(part, Disk::Open::create);
  if (!file) return file.error();
  uint64_t size = 0;
  Status done = produce([&](std::string_view bytes) {
    return (*file)->write_at(std::exchange(size, size + bytes.size()), {&bytes, 1});
  });
  if (done) done = (*file)->sync();
  if (done) done = disk.rename(part, path);
  if (!done) {
    static_cast<void>(disk.remove(part));
    return done;
  }
  return disk.sync_directory(path.substr(0, path.rfind('/') + 1) + ".");
}

Syntax export_syntax() {
  return {
      .command = "export",
      .usage = "--rdb FILE --from HOST:PORT [option]...",
      .about =
          "Writes all keys and functions of a running server, or of its whole cluster, into\n"
          "a file that Redis 7.0 and later load. The file holds the keys as they were when\n"
          "the export began, with every transaction and script whole or not at all.\n",
      .operands_max = 0,
      .flags = {{"rdb", "FILE", "the output file"},
                {"for", "SERVER", "the server that will load it, as in redis-7.4 or valkey-9.1"},
                {"overwrite", "", "replaces an existing file, once the new one is complete"},
                {"from", "ADDRESS", "HOST:PORT, or a redis:// or rediss:// URL"}}};
}

Result<ExportOptions> export_options(const Arguments& arguments) {
  const std::string path = arguments.last("rdb");
  if (path.empty()) return arguments.error("name the output file, as in --rdb dump.rdb");
  const std::string target = arguments.last("for");
  if (arguments.has("for") && !rdb::dialect_of_server(target))
    return arguments.error("--for takes a server and its version, as in redis-7.4 or valkey-9.1");
  Result<Endpoint> server = arguments.endpoint_of(kFromFlag);
  if (!server) return server.error();
  server->client = server->client.at(server->client.addresses.back());
  return ExportOptions{
      .path = path, .server = *server, .overwrites = arguments.has("overwrite"), .target = target};
}

Status run_export(Disk& disk, const Client::Edge& edge, const ExportOptions& options,
                  const LineSink& print) {
  if (!options.overwrites && disk.open(options.path, Disk::Open::read)) {
    return Error{Errc::already_exists,
                 options.path + " already exists; name a new file, or add --overwrite"};
  }
  const DumpTarget target{
      .server = options.target.empty() ? std::string(kDefaultTarget) : options.target,
      .is_required = !options.target.empty()};
  for (int attempt = 1;; ++attempt) {
    Download download;
    Status done = write_whole_file(disk, options.path, [&](const ByteSink& sink) {
      if (Status whole = check_export_source(edge, options.server.client); !whole) return whole;
      download = download_dump(edge, options.server.client, sink, print, target);
      return download.status;
    });
    if (done) report_export(download, options.path, print);
    if (!download.is_interrupted || attempt == kExportAttempts) return done;
    print("the cluster changed during the export; starting again");
  }
}

}  // namespace quoris::tools

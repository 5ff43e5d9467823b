#include "tools/export/export.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"

namespace quoris::tools {

namespace {

constexpr std::string_view kExportUsage =
    "usage: quoris export --rdb FILE --from HOST:PORT [--user NAME] [--password WORD]";

constexpr int kExportAttempts = 3;

Error wrong_export(const std::string& what) {
  return {Errc::invalid_argument, fmt::format("export: {}\n{}", what, kExportUsage)};
}

void report_export(const Download& download, const std::string& path, const LineSink& print) {
  print(fmt::format("exported {} to {}", counted(download.keys, "key"), path));
  if (download.idmp_streams > 0) {
    print(fmt::format("the file needs Redis 8.6 or later: {} streams use IDMP",
                      download.idmp_streams));
  } else if (download.timed_hashes > 0) {
    print(fmt::format("the file needs Redis 7.4 or later: {} hashes have fields with a TTL",
                      download.timed_hashes));
  }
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

std::string export_help_text() {
  return fmt::format(
      "{}\n\n"
      "Writes all keys of a running server, or of its whole cluster, into a file that "
      "redis-server\n"
      "7.0 and later load. Clients are not blocked. The file holds the keys as they were when\n"
      "the export began, with every transaction and script whole or not at all.\n\n"
      "  --rdb FILE        the output file; an existing file is replaced\n"
      "  --from HOST:PORT  a node's client port, or a redis:// or rediss:// URL\n"
      "  --user NAME       the user to log in as; by default `default`\n"
      "  --password WORD   that user's password; by default $REDISCLI_AUTH\n",
      kExportUsage);
}

Result<ExportOptions> parse_export_options(std::span<const std::string> arguments) {
  ExportOptions options;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    if (word == "--help" || word == "-h") {
      options.shows_help = true;
      return options;
    }
    if (word != "--rdb" && word != "--from" && word != "--user" && word != "--password") {
      return wrong_export(fmt::format("'{}' is not expected here", word));
    }
    if (i + 1 == arguments.size()) return wrong_export(word + " needs a value");
    const std::string& value = arguments[++i];
    if (word == "--rdb") options.path = value;
    if (word == "--user") options.source.user = value;
    if (word == "--password") options.source.password = value;
    if (word != "--from") continue;
    Result<HostPort> address = parse_host_port(value);
    if (!address) return wrong_export("--from: " + address.error().message);
    options.source.address = std::move(address).value();
  }
  if (options.path.empty()) return wrong_export("name the output file, as in --rdb dump.rdb");
  if (options.source.address.host.empty()) {
    return wrong_export("name the source server, as in --from 127.0.0.1:7001");
  }
  return options;
}

Status run_export(Disk& disk, const Client::Edge& edge, const ExportOptions& options,
                  const LineSink& print) {
  for (int attempt = 1;; ++attempt) {
    Download download;
    Status done = write_whole_file(disk, options.path, [&](const ByteSink& sink) {
      download = download_dump(edge, options.source, sink, print);
      return download.status;
    });
    if (done) report_export(download, options.path, print);
    if (!download.is_interrupted || attempt == kExportAttempts) return done;
    print("the cluster changed during the export; starting again");
  }
}

}  // namespace quoris::tools

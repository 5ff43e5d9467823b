// `quoris export`: writes all keys of a running server or cluster into a dump.rdb.
//
//   quoris export --rdb FILE --from HOST:PORT [--user NAME] [--password WORD]
//
// The server sends the file (SYNC, as `redis-cli --rdb` asks for it), and this checks it on the
// way. FILE is there as a whole, or not at all.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/disk.h"
#include "tools/common/download.h"

namespace quoris::tools {

struct ExportOptions {
  std::string path;
  Source source;
  bool shows_help = false;
};

// `arguments`: behind the word `export`.
[[nodiscard]] Result<ExportOptions> parse_export_options(std::span<const std::string> arguments);

[[nodiscard]] std::string export_help_text();

// Writes PATH.part, and renames it once it is whole and durable. A failure leaves no file.
[[nodiscard]] Status write_whole_file(Disk& disk, const std::string& path, const Producer& produce);

// Tells by `print` how far it is. Errors: what the server says, what the disk refuses.
[[nodiscard]] Status run_export(Disk& disk, const Client::Edge& edge, const ExportOptions& options,
                                const LineSink& print);

}  // namespace quoris::tools

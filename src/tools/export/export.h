// `quoris export`: writes all keys of a running server or cluster into a dump.rdb.
//
//   quoris export --rdb FILE --from HOST:PORT [--user NAME] [--password WORD]
//
// The server sends the file (SYNC, as `redis-cli --rdb` asks for it), and this checks it on the
// way. FILE is there as a whole, or not at all.
#pragma once

#include <string>

#include "base/disk.h"
#include "tools/common/arguments.h"

namespace quoris::tools {

struct ExportOptions {
  std::string path;
  Endpoint server;
  bool overwrites = false;
  std::string target = {};  // the value of --for
};

[[nodiscard]] Syntax export_syntax();
[[nodiscard]] Result<ExportOptions> export_options(const Arguments& arguments);

// Writes PATH.part, and renames it once it is whole and durable. A failure leaves no file.
[[nodiscard]] Status write_whole_file(Disk& disk, const std::string& path, const Producer& produce);

// Tells by `print` how far it is. Errors: what the server says, what the disk refuses.
[[nodiscard]] Status run_export(Disk& disk, const Client::Edge& edge, const ExportOptions& options,
                                const LineSink& print);

}  // namespace quoris::tools

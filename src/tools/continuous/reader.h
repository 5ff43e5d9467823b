// Reader: the bases and transactions of a continuous backup, which may still be running.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "tools/backup/archive.h"
#include "tools/continuous/catalog.h"
#include "tools/import/command_log.h"

namespace quoris::tools::continuous {

// A single command, or those between MULTI and EXEC.
struct StoredTransaction {
  std::span<const importing::CommandLog::Words> commands;
  uint64_t end = 0;  // the offset behind it
  int64_t arrived_ms = 0;
};

struct Reader {
  Catalog catalog;
  // The bytes stay valid while the reader is used.
  std::function<Result<FileBytes>(const std::string& path)> map;
  LineSink print;

  // Fails unless there is a base.
  [[nodiscard]] Status open();

  [[nodiscard]] Result<Archive> open_base(size_t base) const;

  // Visits the whole transactions from a base up to the next base, or to the end of its history,
  // until `visit` returns false. Ignores a torn tail. On an error, all before it were visited.
  [[nodiscard]] Status scan(size_t base,
                            const std::function<bool(const StoredTransaction&)>& visit) const;
};

}  // namespace quoris::tools::continuous

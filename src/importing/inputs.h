// Finds and opens the files of an import, and checks that each is a dump or a log of commands.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "importing/gzip.h"

namespace quoris::importing {

using Producer = std::function<Status(const ByteSink&)>;

// Files as the system has them. Returned bytes stay valid while the process lives.
struct Files {
  std::function<bool(const std::string& path)> exists;
  std::function<Result<std::string_view>(const std::string& path)> read;
  // Keeps what the producer writes, which may be larger than memory.
  std::function<Result<std::string_view>(const Producer&)> spool;
};

struct Input {
  std::string name;
  std::string_view bytes;  // decompressed
};

// `path` is a file, a manifest or a directory. Returns the files in the order of loading.
[[nodiscard]] Result<std::vector<Input>> open_inputs(const Files& files, const std::string& path);

}  // namespace quoris::importing

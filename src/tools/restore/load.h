// `quoris check` and `quoris restore` for a backup from `quoris backup`.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "tools/backup/archive.h"
#include "tools/restore/restore.h"

namespace quoris::tools {

// Returns the archive that `path` stands for, which is missing if the backup never ended. Returns
// nothing for any other directory.
[[nodiscard]] std::optional<std::string> find_archive(
    const std::string& path, const std::function<bool(const std::string&)>& exists);

// "5 keys, 1 function library, 2 users and 5 settings".
[[nodiscard]] std::string describe_contents(const Manifest& manifest);

// Verifies the checksums, and prints the backup's time and contents.
[[nodiscard]] Result<Archive> open_and_describe(FileBytes file, const LineSink& print);

// Verifies the checksums, and decodes every key.
[[nodiscard]] Status check_archive(FileBytes file, const LineSink& print);

// Writes nothing unless the checksums are right and the target takes all databases.
[[nodiscard]] Status restore_archive(FileBytes file, const Client::Edge& edge,
                                     const restore::Options& options, const LineSink& print);

[[nodiscard]] Status restore_contents(const Manifest& manifest, const KeySource& keys,
                                      const Client::Edge& edge, const restore::Options& options,
                                      const LineSink& print);

}  // namespace quoris::tools

// A first start in Redis's directory: converts dump.rdb or the AOF into a snapshot, which the node
// then recovers like any other. Redis's files are only read.
//
// The manifest names the snapshot last, so after a crash the next start converts them again.
// quoris.redis-files keeps the files' hashes. A later start fails if one of them has other
// contents, because Redis has then run again and may have acknowledged writes.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/conditions/raised.h"
#include "base/disk.h"
#include "node/node.h"
#include "persistence/data_directory.h"
#include "server/settings/settings_table.h"

namespace quoris::program {

// Returns the error with which a start would refuse Redis's files. Changes nothing, but holds all
// their keys in memory.
[[nodiscard]] Status check_redis_files(Disk& disk, const server::Settings& settings);

// Fails if this is a member's first start, and the directory has such files.
// REQUIRES: the directory is not open yet.
[[nodiscard]] Status refuse_redis_files_of_member(Disk& disk, const server::Settings& settings);

// Converts the files at a first start, and fails at a later one if they have changed.
// Blocks, and calls `breathe` meanwhile. `directory` is null if it can't be written.
// REQUIRES: the node has not started.
[[nodiscard]] Status convert_redis_files(server::Node& node, persistence::DataDirectory* directory,
                                         const std::function<void()>& breathe);

// Returns the paths of Redis's dump and AOF files that exist.
[[nodiscard]] std::vector<std::string> list_redis_files(Disk& disk,
                                                        const server::Settings& settings);

// Raises the notice about these files, or clears it if there are none.
void report_redis_files(std::span<const std::string> paths, RaisedConditions& conditions);

}  // namespace quoris::program

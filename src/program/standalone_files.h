// Lets a former standalone node join a cluster if it holds no data, as after the package's first
// start. Its files move to `set-aside`, because their history can still undo a flush.
//
// A marker file commits to the move, so the next start finishes it after a crash.
#pragma once

#include <string>

#include "base/disk.h"
#include "base/log.h"
#include "server/settings/settings.h"

namespace quoris::program {

[[nodiscard]] Result<bool> has_log_or_snapshot(Disk& disk, const std::string& directory);

// Returns true if set_aside_empty_standalone() would move the files. Only reads.
[[nodiscard]] bool sets_standalone_aside(Disk& disk, const server::SettingValues& values);

// Moves nothing without seeds, or if the node has keys, functions, search indexes, unreadable files
// or an earlier `set-aside`, or is a standby. Blocks while it reads the data.
// REQUIRES: the directory is not open yet.
[[nodiscard]] Status set_aside_empty_standalone(Disk& disk, const server::SettingValues& values,
                                                LogSink& sink);

}  // namespace quoris::program

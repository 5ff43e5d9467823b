// What a data directory shows of its own reliability, before the node loads it.
#pragma once

#include "cluster/control/context.h"
#include "cluster/control/start_config.h"
#include "persistence/data_directory.h"

namespace quoris::control {

// Returns true if the last run ended in a way that a disk snapshot imitates: a power cut or a
// remount that may have lost acknowledged writes, or a crash after which the files were copied.
[[nodiscard]] bool is_doubtful_directory(const persistence::DataDirectory& directory);

// Makes the quarantine of an outdated or diverged directory outlast the process. Logs a failure.
void mark_quarantine(const Context& context, StartMode::Kind kind);

// Returns `asked`, unless that is a normal start and the directory is marked for quarantine.
// Deletes the marker if it names an earlier start of the directory.
[[nodiscard]] StartMode marked_start_mode(Disk& disk, const std::string& directory,
                                          StartMode asked);

}  // namespace quoris::control

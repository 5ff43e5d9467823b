// The part of `quoris check-config` that foresees which users a start would add, delete or change.
#pragma once

#include "base/disk.h"
#include "server/settings/settings_table.h"

namespace quoris::program {

// Names those users in a warning of the settings. Fails instead if the node's last release has left
// them alone, so that an upgrade locks nobody out. REQUIRES: the data directory exists.
[[nodiscard]] Status check_users(Disk& disk, server::Settings& settings);

}  // namespace quoris::program

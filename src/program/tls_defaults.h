// With a `tls-port` and `port 0`, all other links of a new node default to TLS as well.
//
// A node that has run before keeps its plain links, because its peers would not follow a change.
// The file quoris.tls marks a data directory that began with these defaults, so they last.
#pragma once

#include "base/disk.h"
#include "server/settings/settings_table.h"

namespace quoris::program {

// Turns on the TLS settings that are not given and returns true, or warns of the plain links.
// Only reads the data directory.
bool apply_tls_defaults(server::Settings& settings);

// Marks the data directory, if it is writable. Call it before the directory is first opened.
[[nodiscard]] Status keep_tls_defaults(Disk& disk, const std::string& directory);

}  // namespace quoris::program

// Finds how much memory this process may use. Pure: files are read through ConfigFiles.
#pragma once

#include <cstdint>

#include "server/settings/config_file.h"

namespace quoris::server {

// Returns the lowest of the machine's memory, the process's resource limits, and the limits of its
// cgroup and that cgroup's ancestors. Returns 0 if the machine's memory is unknown.
[[nodiscard]] uint64_t usable_memory(const ConfigFiles& files);

}  // namespace quoris::server

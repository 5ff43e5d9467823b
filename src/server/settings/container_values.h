// Startup notations that are common in containers, rewritten to plain assignments:
//
// - QUORIS_<SECRET>_FILE names a file that holds the value of a sensitive setting.
// - A size may have a fraction or a Kubernetes unit: 1.5gb, 3Gi.
// - memory-limit may be a percentage of the cgroup's limit, or else of the machine's memory.
// - maxmemory may be a percentage of memory-limit.
//
// CONFIG SET refuses these notations, as Redis does. Pure: files are read through ConfigFiles.
#pragma once

#include <span>

#include "server/settings/config_file.h"

namespace quoris::server {

// Resolves one size. Leaves Redis's notation and malformed values to the setting's own parser.
// A percentage refers to `whole`.
void resolve_size(Assignment& assignment, uint64_t whole);

// An assignment that cannot be resolved gets a `problem`, which makes startup fail.
void resolve_container_values(std::span<Assignment> assignments, const ConfigFiles& files);

}  // namespace quoris::server

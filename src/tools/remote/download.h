// `restore`, `verify` and `check` with --remote.
#pragma once

#include <functional>

#include "tools/continuous/replay.h"
#include "tools/remote/chain_files.h"

namespace quoris::tools::remote {

// The keys can be read during the call.
using StateVisitor = std::function<Status(const Manifest& manifest, const KeySource& keys)>;

// Downloads the newest state of any writer, or the one that the options name.
[[nodiscard]] Status visit_state(const DownloadEnvironment& environment, restore::Options options,
                                 Rng& rng, Clock& clock, const StateVisitor& visit);

// Reads every piece that a restore may need, and prints the restorable times.
[[nodiscard]] Status check(const DownloadEnvironment& environment, Clock& clock);

}  // namespace quoris::tools::remote

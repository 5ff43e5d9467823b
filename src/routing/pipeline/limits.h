// The thresholds by which a pipeline is divided into steps. docs/internals/requests.md, "Routes".
#pragma once

#include <cstddef>
#include <cstdint>

namespace quoris::server::pipeline_limits {

// --- segments and bundles
// More would save little, and overshoot the limits that admission has checked further.
inline constexpr size_t kCommandsMax = 64;
inline constexpr size_t kBytesMax = size_t{64} << 10;

// A larger command gains little from a bundle, and is charged to its connection by its own size.
inline constexpr size_t kBundledCommandBytesMax = size_t{8} << 10;
// The primary only estimates the size of the replies, so this limits the effect of an error.
inline constexpr size_t kBundleReadsMax = 16;
// At the primary, fewer writes save less than a request costs.
inline constexpr size_t kLocalBundleWritesMin = 8;
// An expansion costs a round trip. So the connection then avoids its cause for this many commands.
inline constexpr uint64_t kCommandsAfterExpansion = 4096;

// No command runs in place behind an ordinary request, so a client that never stops sending would
// never run in place again. After this many such commands it waits once for all its replies.
inline constexpr uint16_t kDetoursMax = 256;
// A bundle may have been that request, so this many further commands are not bundled.
inline constexpr uint64_t kUnbundledAfterDetours = 16'384;

// A WATCH is pipelined if it has this many keys at most, and its MULTI is among so many commands.
inline constexpr size_t kWatchKeysMax = 64;
inline constexpr size_t kWatchAheadMax = 64;

// --- reads
// A decision about a read looks at this many commands, so its cost doesn't grow with the depth.
inline constexpr size_t kReadsAheadMax = 16;
// One changed key fails a whole run, and each run takes its own round trips.
inline constexpr size_t kRunKeysMax = 256;
inline constexpr size_t kRunBytesMax = size_t{64} << 10;
// Fewer reads behind a write go to the sequencer, so that the pipeline need not stop for them.
inline constexpr size_t kReadsBehindWriteMin = 16;

}  // namespace quoris::server::pipeline_limits

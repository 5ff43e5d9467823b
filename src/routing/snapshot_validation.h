// The validation of a snapshot, on the client's node. Split reads and runs of reads share it. Pure.
//
// Each part of the first round returns a ReadStamp. A second round asks each part's source whether
// a key has changed since. docs/internals/reads.md, "Snapshot reads".
#pragma once

#include "routing/plan.h"
#include "routing/remote_request.h"

namespace quoris::server {

// Spares a part of the first round its map check. The validation's check covers both rounds,
// whatever the clocks do.
void rely_on_validation(Request& part);

// Returns the request that validates one part. `read` is any read that is split by key, has the
// part's keys, and has the connection's level. It doesn't run.
[[nodiscard]] Request validation_request(Request read, ReadStamp stamp);

// Returns true if the responses to these requests show that all parts have seen the same moment.
[[nodiscard]] bool is_valid_snapshot(Responses verdicts);

}  // namespace quoris::server

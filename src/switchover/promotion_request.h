// The target's side of FAILOVER: PSYNC id n FAILOVER promotes this site, and then serves its former
// source as a follower.
//
// A repeated request is served like the first. A Redis resumes its writes after any error, so a
// promotion that may have begun is never answered with one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/exec/node_context.h"

namespace quoris::server {

struct SwitchoverParts;

inline constexpr std::string_view kFailoverIdMismatch =
    "ERR PSYNC FAILOVER replid must match my replid.";

// REQUIRES: context.may_block().
void accept_failover(ContextOf<SwitchoverParts> context, std::string id, int64_t next_byte);

}  // namespace quoris::server

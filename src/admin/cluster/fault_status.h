// The reply of FAULT STATUS: the active rules and, per peer and link, message counters and how
// often the link was closed for malformed input, refused by either side, or timed out.
//
// The reply is a map (a flat array in RESP2) of enabled, failed, rules (in FAULT's syntax) and
// links. Each peer has one entry per kind of link. Pure.
#pragma once

#include "cluster/member/status.h"
#include "resp/reply_writer.h"

namespace quoris::server {

void write_fault_status(resp::ReplyWriter& reply, const member::FaultStatus& faults);

}  // namespace quoris::server

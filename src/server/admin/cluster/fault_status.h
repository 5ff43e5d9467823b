// What FAULT STATUS answers: the rules in force, and per peer and link what became of messages, and
// how often it was closed for what came, refused by either side, or closed for silence.
//
// A map (RESP2: names and values in turn): enabled, failed, rules as FAULT takes them, links. Of
// each peer there is one entry per kind of link. Pure.
#pragma once

#include "cluster/member/status.h"
#include "resp/reply_writer.h"

namespace quoris::server {

void write_fault_status(resp::ReplyWriter& reply, const member::FaultStatus& faults);

}  // namespace quoris::server

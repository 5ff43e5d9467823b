// The source's side of INFO replication and ROLE: the followers of all nodes, and the journal.
#pragma once

#include "resp/reply_writer.h"

namespace quoris::server {

class InfoWriter;
struct Modules;

// Writes connected_slaves and a line for each follower.
void write_follower_lines(Modules& node, InfoWriter& out);
// Writes the fields from master_replid to those of the backlog.
void write_journal_fields(Modules& node, InfoWriter& out);
void write_master_role(Modules& node, resp::ReplyWriter& reply);

}  // namespace quoris::server

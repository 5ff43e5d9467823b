// The role that a node reports to client libraries and load balancers, in INFO, ROLE and HELLO.
//
// With `sentinel-port`, only the announced master calls itself master. Otherwise every node does.
// The role never decides whether a write is accepted. Tools read `site_role` (base/site_role.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "resp/reply_writer.h"
#include "server/runtime/caller.h"

namespace quoris::server {

class InfoWriter;
struct SentinelParts;

[[nodiscard]] bool reports_replica_role(SentinelParts& node, ClientPort port);

// Returns `master_repl_offset`, unless the node shows that of its source.
[[nodiscard]] uint64_t reported_offset(SentinelParts& node, ClientPort port);

// Returns "source" or "standby".
[[nodiscard]] std::string_view site_role(const SentinelParts& node);

// Writes the fields of INFO replication from `role` to the last replica.
void write_role_fields(SentinelParts& node, ClientPort port, InfoWriter& out);

void write_role_reply(SentinelParts& node, ClientPort port, resp::ReplyWriter& reply);

}  // namespace quoris::server

// The replies of SENTINEL in a cluster, in the formats of redis-server 7.0.15's sentinel mode.
//
// They let applications that use Redis Sentinel fail over when their node dies. The master is the
// view's master, or this node if the view has none. All live nodes are shown as sentinels, and all
// except the master as replicas. No pings are sent for this, so all ping times are 0.
// Pure.
#pragma once

#include <string_view>

#include "resp/reply_writer.h"
#include "sentinel/sentinel_view.h"

namespace quoris::server {

class InfoWriter;

// Writes the whole reply to a query about the master `name`, also if there is no such master.
using SentinelReply = void (*)(resp::ReplyWriter& reply, const SentinelView& view,
                               std::string_view name);

// Returns true if write_master_address() has an address for the master's name.
[[nodiscard]] bool names_a_master(const SentinelView& view);

void write_master_address(resp::ReplyWriter& reply, const SentinelView& view,
                          std::string_view name);
void write_master(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name);
void write_sentinels(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name);
void write_replicas(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name);

// Writes one entry for each of the view's names, and ignores `name`.
void write_masters(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name);

// Writes the reply of CKQUORUM: OK if a majority of the nodes is alive, otherwise an error.
void write_quorum(resp::ReplyWriter& reply, const SentinelView& view, std::string_view name);

// Writes the fields of INFO sentinel.
void write_sentinel_section(InfoWriter& out, const SentinelView& view);

void write_sentinel_help(resp::ReplyWriter& reply);

}  // namespace quoris::server

// The commands of `sentinel-port`: those that client libraries send to a Redis Sentinel.
#pragma once

#include <span>
#include <string_view>

#include "resp/reply_writer.h"
#include "sentinel/sentinel_client.h"

namespace quoris::server {

struct SentinelParts;

// Returns false if there is no reply yet. The caller then repeats the call later.
[[nodiscard]] bool run_sentinel_port_command(SentinelParts& node, SentinelClient& client,
                                             std::span<const std::string_view> arguments,
                                             resp::ReplyWriter& reply);

// Writes a message for each of the client's subscriptions that matches.
void write_sentinel_event(resp::ReplyWriter& reply, const SentinelClient& client,
                          std::string_view channel, std::string_view message);

}  // namespace quoris::server

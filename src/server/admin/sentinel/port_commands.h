// The commands of `sentinel-port`: those that client libraries send to a Redis Sentinel.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "base/stream.h"
#include "resp/reply_writer.h"

namespace quoris::server {

struct Modules;

// The state of one connection.
struct SentinelClient {
  using Names = std::set<std::string, std::less<>>;

  const Stream& stream;
  uint64_t id = 0;
  resp::Protocol protocol = resp::Protocol::resp2;
  bool knows_password = false;  // never true without `sentinel-password`
  bool is_library = false;      // it has sent CLIENT SETINFO
  bool is_closing = false;
  std::string name{};
  Names channels{};
  Names patterns{};
  std::shared_ptr<void> drill{};             // from start_map_change(), while FAILOVER runs
  std::optional<std::string> drill_error{};  // set when it has ended; empty after success

  [[nodiscard]] size_t subscriptions() const { return channels.size() + patterns.size(); }
};

// Returns false if there is no reply yet. The caller then repeats the call later.
[[nodiscard]] bool run_sentinel_port_command(Modules& node, SentinelClient& client,
                                             std::span<const std::string_view> arguments,
                                             resp::ReplyWriter& reply);

// Writes a message for each of the client's subscriptions that matches.
void write_sentinel_event(resp::ReplyWriter& reply, const SentinelClient& client,
                          std::string_view channel, std::string_view message);

}  // namespace quoris::server

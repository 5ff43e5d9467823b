// The parts of HELLO that the data ports and `sentinel-port` share.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "resp/reply_writer.h"

namespace quoris::server {

struct HelloActions {
  std::function<bool(std::string_view user, std::string_view password)> log_in;
  std::function<void(std::string_view name)> set_name;
  // Called if the arguments from this index on are malformed, and so may hold a password.
  std::function<void(size_t index)> redact_from;
};

// Returns the protocol to use, or nothing if it has replied with an error. Options take effect in
// order, so a name is set even if what follows is refused.
[[nodiscard]] std::optional<resp::Protocol> apply_hello(std::span<const std::string_view> arguments,
                                                        resp::ReplyWriter& reply,
                                                        const HelloActions& actions);

// Writes the reply up to `mode`. The caller adds `more_fields` fields.
void begin_hello_reply(resp::ReplyWriter& reply, uint64_t client_id, std::string_view mode,
                       size_t more_fields);

}  // namespace quoris::server

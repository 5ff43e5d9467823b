// ClientTracking: what CLIENT TRACKING and CACHING have set for one connection.
//
// A session's is changed by Tracking only, which keeps the other direction.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "resp/reply_writer.h"

namespace quoris::server {

struct ClientTracking {
  using Prefixes = std::set<std::string, std::less<>>;

  bool is_on = false;
  bool is_broadcast = false;
  bool is_opt_in = false;
  bool is_opt_out = false;
  bool is_no_loop = false;
  bool is_caching = false;  // CLIENT CACHING was said for the next command
  bool is_broken = false;   // `redirect` has gone
  SessionId redirect{0};    // who gets the messages; 0: the client itself
  Prefixes prefixes{};      // of a broadcast

  // The keys of its next read are remembered.
  [[nodiscard]] bool keeps_reads() const {
    return is_on && !is_broadcast && (!is_opt_in || is_caching) && !(is_opt_out && is_caching);
  }

  // As CLIENT GETREDIR shows it.
  [[nodiscard]] int64_t shown_redirect() const {
    return is_on ? static_cast<int64_t>(raw(redirect)) : -1;
  }

  [[nodiscard]] size_t memory() const {
    constexpr size_t kNode = sizeof(std::string) + 4 * sizeof(void*);
    size_t bytes = sizeof(ClientTracking) + prefixes.size() * kNode;
    for (const std::string& prefix : prefixes) bytes += prefix.capacity();
    return bytes;
  }
};

// Returns why CLIENT CACHING with this word is refused, or an empty string.
[[nodiscard]] std::string_view caching_error(const ClientTracking& present, std::string_view word);

// Writes the reply to CLIENT TRACKINGINFO.
void write_tracking_info(resp::ReplyWriter& reply, const ClientTracking& present);

}  // namespace quoris::server

#include "server/routing/incoming_replies.h"

#include <fmt/format.h>

#include "base/text.h"
#include "server/connection/client_memory.h"
#include "server/exec/command_memory.h"
#include "server/exec/exec.h"

namespace quoris::server {
namespace {

// Returns true if it begins with the header of a bulk string or of an aggregate.
bool has_resp_length(std::string_view reply) {
  constexpr size_t kHeaderBytesMax = 16;
  const size_t end = reply.substr(0, kHeaderBytesMax).find("\r\n");
  return end != std::string_view::npos && reply.substr(0, 1).find_first_of("$*%~") == 0 &&
         parse_uint64(reply.substr(1, end - 1)).has_value();
}

}  // namespace

std::optional<std::string> check_incoming_reply(Exec& exec, std::string_view head, uint64_t bytes) {
  if (bytes <= RequestMemory::kAlwaysAdmitted || exec.client_memory().take(nullptr, bytes) ||
      !has_resp_length(head)) {
    return std::nullopt;
  }
  return fmt::format("-{}\r\n", kReplyDropped);
}

}  // namespace quoris::server

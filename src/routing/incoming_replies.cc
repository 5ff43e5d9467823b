#include "routing/incoming_replies.h"

#include <fmt/format.h>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "routing/remote_request.h"
#include "server/connection/client_memory.h"
#include "server/exec/command_memory.h"
#include "server/exec/exec.h"
#include "server/exec/forwarded_replies.h"

namespace quoris::server {
namespace {

// Returns true if it begins with the header of a bulk string or of an aggregate.
bool has_resp_length(std::string_view reply) {
  constexpr size_t kHeaderBytesMax = 16;
  const size_t end = reply.substr(0, kHeaderBytesMax).find("\r\n");
  return end != std::string_view::npos && reply.substr(0, 1).find_first_of("$*%~") == 0 &&
         parse_uint64(reply.substr(1, end - 1)).has_value();
}

// The other kinds of answers are bounded by their senders.
std::optional<std::string> stand_in_answer(std::string_view request, std::string_view head) {
  if (request.empty()) return dropped_reply();
  switch (RemoteRequestReader(request).kind()) {
    case RemoteRequestKind::command:
      return dropped_reply();
    case RemoteRequestKind::transaction:
      return encode_fields(TransactionAnswer{.replies = {dropped_reply()}});
    case RemoteRequestKind::blocking:
      if (bool waits = true; !FieldReader(head).get(waits) || waits) return std::nullopt;
      return encode_fields(BlockingAnswer{.keys = {}, .reply = dropped_reply()});
    default:
      return std::nullopt;
  }
}

}  // namespace

uint64_t peak_of_answer(std::string_view request, uint64_t bytes) {
  const RemoteRequestKind kind = RemoteRequestReader(request).kind();
  const bool is_wrapped =
      kind == RemoteRequestKind::transaction || kind == RemoteRequestKind::blocking;
  return is_wrapped || kind == RemoteRequestKind::command ? peak_at_coordinator(bytes, is_wrapped)
                                                          : 0;
}

bool take_reply_memory(Exec& exec, uint64_t bytes) {
  return bytes <= RequestMemory::kAlwaysAdmitted ||
         QUORIS_PLANTED("memory: a reply arrives without asking") ||
         exec.client_memory().take(nullptr, bytes);
}

std::string dropped_reply() { return fmt::format("-{}\r\n", kReplyDropped); }

std::optional<std::string> check_incoming_reply(Exec& exec, std::string_view head, uint64_t bytes) {
  if (take_reply_memory(exec, bytes) || !has_resp_length(head)) return std::nullopt;
  return dropped_reply();
}

std::optional<std::string> check_arriving_answer(Exec& exec, std::string_view request,
                                                 std::string_view head, uint64_t bytes) {
  if (take_reply_memory(exec, bytes)) return std::nullopt;
  // WAIT needs the position of a write at ONE, even if its reply is lost.
  std::string rest(head);
  const std::optional<member::Position> position = take_position(rest);
  std::optional<std::string> answer = stand_in_answer(request, rest);
  if (answer && position) add_position(*answer, *position);
  return answer;
}

}  // namespace quoris::server

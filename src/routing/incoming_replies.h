// Admits the memory for other nodes' replies, which are received and merged before they reach a
// client's output.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::server {

class Exec;

// Asks for `bytes` for the reply that begins with `head`, and returns the error that replaces it if
// they don't fit. Only RESP can be replaced; for other answers it merely sheds larger holders.
[[nodiscard]] std::optional<std::string> check_incoming_reply(Exec& exec, std::string_view head,
                                                              uint64_t bytes);

// The same for an answer to `request` that has begun to arrive. Any answer to a client's command or
// transaction is replaced, in the encoding that the request expects.
[[nodiscard]] std::optional<std::string> check_arriving_answer(Exec& exec, std::string_view request,
                                                               std::string_view head,
                                                               uint64_t bytes);

// Returns the memory that an answer of this size takes on its way to the client's output, or 0 if
// it need not ask.
[[nodiscard]] uint64_t peak_of_answer(std::string_view request, uint64_t bytes);

[[nodiscard]] bool take_reply_memory(Exec& exec, uint64_t bytes);

// Returns the RESP error that replaces a reply.
[[nodiscard]] std::string dropped_reply();

}  // namespace quoris::server

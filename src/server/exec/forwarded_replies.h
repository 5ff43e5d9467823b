// The memory that the reply to a forwarded command takes at its client's node, the coordinator.
//
// A write whose reply is lost there can't be undone. So the primary refuses it beforehand.
#pragma once

#include <cstdint>

namespace quoris::server {

class Caller;
class Runtime;
class Storage;

// Returns 0 for a reply that is always admitted. The answer to an EXEC or to a blocking command
// `is_wrapped`, and decoding it takes a further copy.
[[nodiscard]] uint64_t peak_at_coordinator(uint64_t reply_bytes, bool is_wrapped);

// Returns false if the running request comes from a node whose data leaves no room for this reply.
[[nodiscard]] bool fits_at_coordinator(Runtime& runtime, Storage& storage, const Caller& caller,
                                       uint64_t reply_bytes);

}  // namespace quoris::server

// Reads that meet an expiry time in a cluster.
//
// A key or a hash field that a read has found expired must not come back. So expiry is always a
// change of the primary, which is replicated before the read is answered: a replica cannot know
// whether the primary has renewed the TTL, and the next primary's time may be a little behind.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "command/table.h"
#include "store/keyspace.h"
#include "store/writer.h"

namespace quoris::server {

// True if one of the command's keys, or a field of one, has expired by `now_ms` and is still there.
[[nodiscard]] bool meets_expired(store::Keyspace& keyspace, const command::Command& command,
                                 std::span<const std::string_view> arguments, int64_t now_ms);

// Removes the expired fields of the command's keys, which a read would otherwise only hide. The
// work is bounded: active expiry removes what a large hash has beyond that.
void remove_expired_fields(store::Writer& writer, const command::Command& command,
                           std::span<const std::string_view> arguments);

}  // namespace quoris::server

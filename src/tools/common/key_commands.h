// The commands that replace a key on any server that speaks the Redis protocol. They may be
// repeated as a whole. Pure.
//
// A string is one SET, and another small value one RESTORE. Otherwise the value is built behind a
// DEL, within MULTI and EXEC unless it is too large for a transaction.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>

#include "base/byte_chain.h"
#include "tools/keys/source_key.h"
#include "types/stream/restore_commands.h"

namespace quoris::tools {

// Returns whether the value can be sent as it is, by write_restore().
[[nodiscard]] bool fits_restore(const SourceKey& key);

void write_restore(const SourceKey& key, ByteChain& out);

// Writes the commands of the value's own type, and returns their number. After each part,
// `flush` gets the number of complete commands so far, and may empty `out`. The value is written
// under `name` if there is one.
[[nodiscard]] Result<size_t> write_commands(
    const SourceKey& key, ByteChain& out, const std::function<Status(size_t)>& flush = nullptr,
    types::stream::Counters counters = types::stream::Counters::written,
    std::optional<std::string_view> name = std::nullopt);

}  // namespace quoris::tools

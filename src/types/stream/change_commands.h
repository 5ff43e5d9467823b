// A change of a stream as the commands that repeat it on a follower. Pure.
//
// No command sets a consumer's times or the producers' counters, or forgets one idempotent ID. A
// follower keeps those by itself.
#pragma once

#include <string_view>

#include "base/breath.h"
#include "base/command_sink.h"
#include "store/entry.h"

namespace quoris::types::stream {

// See store::TypeInfo::render_change.
[[nodiscard]] bool write_stream_change(const store::Entry& entry, std::string_view records,
                                       Breath& breath, CommandSink& out);

}  // namespace quoris::types::stream

// Checks that a command stays in one slot.
//
// Clients of Redis Cluster get -CROSSSLOT before the split too, although the only partition could
// run their commands. Otherwise the split would break applications that had worked.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "base/key_layout.h"
#include "cluster/topology/slot.h"
#include "command/table.h"
#include "resp/reply_writer.h"

namespace quoris::server {

class Runtime;
class Session;

// Returns the slot of the command's keys, or nothing if they span slots. Without keys it is slot 0.
[[nodiscard]] std::optional<Slot> only_slot_of(const KeyLayout& layout,
                                               const command::Command& command,
                                               std::span<const std::string_view> arguments);

// Returns true if the cluster has yet to split, which will limit the session to one slot.
[[nodiscard]] bool is_limited_before_split(const Runtime& runtime, const Session& session);

// Writes an error and returns true if such a session's command will be refused after the split.
[[nodiscard]] bool refuse_cross_slot(const KeyLayout& layout, const Session& session,
                                     const command::Command& command,
                                     std::span<const std::string_view> arguments,
                                     resp::ReplyWriter& reply);

}  // namespace quoris::server

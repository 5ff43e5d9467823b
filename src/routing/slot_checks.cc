#include "routing/slot_checks.h"

#include "command/errors.h"
#include "command/table.h"
#include "routing/sort_patterns.h"
#include "server/connection/session.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

std::optional<Slot> only_slot_of(const KeyLayout& layout, const command::Command& command,
                                 std::span<const std::string_view> arguments) {
  const auto keys = command::find_keys(command, arguments);
  if (!keys || keys->empty()) return Slot{0};
  const Slot slot = layout.slot_of(arguments[keys->front().position]);
  for (const command::FoundKey& key : *keys) {
    if (layout.slot_of(arguments[key.position]) != slot) return std::nullopt;
  }
  return slot;
}

bool is_limited_before_split(const Runtime& runtime, const Session& session) {
  return runtime.client_mode(session.port) == ClusterClientMode::slots &&
         !session.policy.is_preadmitted && runtime.partitions() < raw(runtime.layout().capacity());
}

bool refuse_cross_slot(const KeyLayout& layout, const Session& session,
                       const command::Command& command, std::span<const std::string_view> arguments,
                       resp::ReplyWriter& reply) {
  // After ASKING, a command such as MGET is divided by key.
  if (session.is_asking && command.spec->split == command::Split::by_key) return false;
  const std::optional<Slot> slot = only_slot_of(layout, command, arguments);
  if (slot && patterns_stay_in(*slot, command, arguments)) return false;
  reply.error(slot ? command::errors::kPatternElsewhere : command::errors::kCrossSlot);
  return true;
}

}  // namespace quoris::server

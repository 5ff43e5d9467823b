#include "server/routing/command_order.h"

#include <algorithm>

#include "cluster/topology/slot.h"
#include "server/connection/session.h"
#include "server/exec/key_use.h"

namespace quoris::server {

using member::Sequencing;
using member::Work;

namespace {

// A larger command stays with its primary, where transaction-size-limit doesn't apply.
constexpr size_t kSequencedBytesMax = size_t{64} << 10;

Work work_of_exec(const Transaction& transaction) {
  Work work = Work::command;
  for (const QueuedCommand& queued : transaction.queue) {
    if (is_publish(*queued.command)) return Work::publish;
    if (queued.command->spec->handler == nullptr) work = Work::local_command;
  }
  return work;
}

Sequencing sequencing_of(const Session& session, const command::Command& command,
                         std::span<const std::string_view> arguments) {
  const auto is_quorum = [](Level level) {
    return level == Level::quorum || level == Level::strong;
  };
  const Consistency levels = session.consistency;
  if (session.is_source || !is_quorum(levels.read) ||
      (command.may_change_data() && !is_quorum(levels.write))) {
    return Sequencing::never;
  }
  size_t bytes = 0;
  for (const std::string_view argument : arguments) bytes += argument.size();
  if (bytes > kSequencedBytesMax) return Sequencing::never;
  const command::CommandGroup group = command.spec->group;
  if (group == command::CommandGroup::scripting) return Sequencing::if_replicated;
  // A command with several keys may write far more than its arguments, as SUNIONSTORE does.
  if (!has_one_key(command) && command.spec->split == command::Split::none)
    return Sequencing::never;
  return group == command::CommandGroup::string || reads_only_metadata(command)
             ? Sequencing::always
             : Sequencing::if_replicated;
}

}  // namespace

Work work_of(Session& session, const command::Command* command) {
  if (command == nullptr) return Work::local_command;
  const command::CommandSpec& spec = *command->spec;
  Work work = Work::local_command;
  if (session.in_multi() && spec.has(command::runs_queue | command::traces)) {
    work = work_of_exec(*session.transaction());
  } else if (spec.group == command::CommandGroup::transactions ||
             (session.in_multi() && !spec.has(command::immediate_in_multi)) ||
             (spec.handler != nullptr && spec.routing != command::Routing::node_local)) {
    work = Work::command;
  } else if (is_publish(*command)) {
    work = Work::publish;
  }
  return work == Work::publish && session.is_source ? Work::local_command : work;
}

WriteRank rank_of(const Session& session, const command::Command& command) {
  if (!command.may_change_data()) return WriteRank::none;
  return session.is_source ? WriteRank::plain : command.spec->rank;
}

WriteRank rank_of_queue(Session& session) {
  WriteRank rank = WriteRank::plain;
  for (const QueuedCommand& queued : session.transaction()->queue) {
    rank = std::max(rank, rank_of(session, *queued.command));
  }
  return rank;
}

member::Order order_of(const Session& session, const command::Command& command,
                       std::span<const std::string_view> arguments, PlannedKey key) {
  member::Order order{.rank = rank_of(session, command), .is_strict = session.strict_order};
  // The rest matters only for a request that may be held.
  if (session.open_slots() == 0) return order;
  order.sequencing = sequencing_of(session, command, arguments);
  const auto first_key = static_cast<size_t>(command.first_key);
  // A script may use any key of its partition.
  if (first_key == 0 || command.spec->group == command::CommandGroup::scripting) return order;
  order.slot = topology::slot_of(arguments[first_key]);
  const bool is_only_key = has_one_key(command) || arguments.size() == first_key + 1;
  if (is_only_key && key.argument == first_key) order.key = key.hash + raw(session.db);
  return order;
}

}  // namespace quoris::server

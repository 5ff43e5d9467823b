#include "routing/interleaved_reads.h"

#include <algorithm>

#include "cluster/topology/slot.h"
#include "routing/command_order.h"
#include "server/connection/session.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

namespace {

// The way through the sequencer takes about as long as three split reads in a row.
constexpr size_t kAlternationsMin = 3;
// With longer stretches of one kind, the sequencer would do much work to save few round trips.
constexpr size_t kStretchMax = 16;

enum class Interleaved : uint8_t { split_read, joins, other };

Interleaved interleaved_kind(const Runtime& runtime, const Session& session,
                             std::span<const std::string_view> arguments) {
  const command::Command* const command = runtime.commands().find(arguments.front());
  if (command == nullptr || command->spec->handler == nullptr ||
      !command->arity_fits(arguments.size()) ||
      sequencing_of(session, *command, arguments) != member::Sequencing::always) {
    return Interleaved::other;
  }
  if (command->spec->split != command::Split::by_key) {
    return has_one_key(*command) ? Interleaved::joins : Interleaved::other;
  }
  if (arguments.size() == 2) return Interleaved::joins;
  if (command->may_change_data()) return Interleaved::other;
  const KeyLayout& layout = runtime.key_layout();
  const auto is_elsewhere = [&layout, slot = layout.slot_of(arguments[1])](std::string_view key) {
    return layout.slot_of(key) != slot;
  };
  return std::ranges::any_of(arguments.subspan(2), is_elsewhere) ? Interleaved::split_read
                                                                 : Interleaved::joins;
}

}  // namespace

void find_interleaved_reads(const Runtime& runtime, Session& session) {
  uint64_t& end = session.interleaving.examined_end;
  if (session.next_command() < end) return;
  end = session.next_command();
  const resp::RequestReader& reader = session.reader();
  size_t alternations = 0;
  size_t stretch = 0;
  Interleaved last = Interleaved::split_read;
  for (const auto& buffered : reader.commands().subspan(session.progress.executed)) {
    const Interleaved kind = interleaved_kind(runtime, session, reader.arguments(buffered));
    stretch = kind == last ? stretch + 1 : 1;
    if (kind == Interleaved::other || stretch > kStretchMax) return;
    ++end;
    if (kind == Interleaved::split_read) {
      if (kind != last) ++alternations;
      if (alternations >= kAlternationsMin) session.interleaving.sequenced_end = end;
    }
    last = kind;
  }
}

}  // namespace quoris::server

#include "sim/upgrade/release_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <concepts>
#include <variant>

#include "cluster/member/messages.h"
#include "cluster/topology/map_change.h"
#include "routing/remote_request.h"

namespace quoris::sim {

ReleaseChecker::ReleaseChecker(World& world, const RollingUpgrade& upgrade)
    : Checker(world), upgrade_(upgrade), watcher_before_(installed) {
  if (upgrade.from() != nullptr) installed = this;
}

ReleaseChecker::~ReleaseChecker() { installed = watcher_before_; }

void ReleaseChecker::on_bus_message(std::string_view message) {
  const bus::RowInfo* const row = bus::find_row(member::AllMessages::kRows, message);
  if (row != nullptr) check_received(WireFamily::bus_message, row->ordinal);
}

void ReleaseChecker::on_notification(uint8_t kind) {
  check_received(WireFamily::notification, kind);
}

void ReleaseChecker::on_item(std::string_view bytes) {
  const std::optional<data::Item> item = decode_fields<data::Item>(bytes);
  if (!item) return;
  check_received(WireFamily::item, item->index());
  if (const auto* const step = std::get_if<data::BatchStep>(&*item)) {
    check_received(WireFamily::batch_step, step->action.index());
  }
  const auto request_of = []<class Message>(const Message& message) -> const data::Request* {
    if constexpr (std::derived_from<Message, data::Request>) return &message;
    return nullptr;
  };
  const data::Request* const request = std::visit(request_of, *item);
  if (request != nullptr && request->batched.empty()) check_request(request->content);
}

void ReleaseChecker::check_request(std::string_view content) {
  const server::RemoteRequestReader reader(content);
  if (!reader.is_good()) return;
  check_received(WireFamily::request, raw(reader.kind()));
  if (reader.stamp()) {
    check_received(WireFamily::request, raw(server::RemoteRequestKind::stamped_read));
  }
  if (reader.is_part()) check_received(WireFamily::request, raw(server::RemoteRequestKind::part));
  if (reader.asks_for_position()) check_received(WireFamily::request_flag, kPositionFlag);
}

void ReleaseChecker::on_batch(Machine& machine, std::span<const store::Mutation> batch) {
  for (const store::Mutation& mutation : batch) {
    check(machine, WireFamily::mutation, raw(mutation.kind));
  }
}

void ReleaseChecker::on_turn(Machine& machine) {
  check(machine, WireFamily::data_format, raw(machine.node()->storage().store().format()));
  check_raft_log(machine);
}

void ReleaseChecker::check_raft_log(Machine& machine) {
  if (machine.control() == nullptr || machine.control()->raft() == nullptr) return;
  const raft::RaftLog& log = machine.control()->raft()->log();
  uint64_t& checked = raft_checked_[machine.index()];
  checked = std::clamp(checked, raw(log.base().index), raw(log.last_index()));
  while (checked < raw(log.last_index())) {
    const raft::LogEntry& entry = log.at(LogIndex{++checked});
    if (entry.kind != raft::EntryKind::command) continue;
    if (const auto change = topology::decode_change(entry.payload)) {
      check(machine, WireFamily::map_change, change->index());
    }
  }
}

// Some scenarios run members of their own, outside the world's machines.
void ReleaseChecker::check_received(WireFamily family, uint64_t ordinal) {
  if (const Machine* const receiver = world().machine_in_turn()) check(*receiver, family, ordinal);
}

void ReleaseChecker::check(const Machine& machine, WireFamily family, uint64_t ordinal) {
  if (machine.older_release() == nullptr || upgrade_.from()->knows(family, ordinal)) return;
  if (!reported_.emplace(machine.index(), family, ordinal).second) return;
  complain(fmt::format("{} us: {} gets {} {}, which its release {} does not know", world().now_us(),
                       machine.name(), name_of(family), ordinal, upgrade_.from()->name));
}

void ReleaseChecker::on_rest() {
  if (upgrade_.is_complete()) return;
  complain(fmt::format("{} us, after settling: a node still sees a member of release {}",
                       world().now_us(), upgrade_.from()->name));
}

}  // namespace quoris::sim

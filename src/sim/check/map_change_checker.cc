#include "sim/check/map_change_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <variant>

#include "cluster/topology/healing.h"

namespace quoris::sim {

void MapChangeChecker::on_turn(Machine& machine) {
  const control::Control* const control = machine.control();
  if (control == nullptr || control->raft() == nullptr || !control->map().is_founded()) return;
  note_number(machine);
  Replay& replay = replays_[control->map().id];
  if (control->map().version <= replay.map.version) return;
  const raft::RaftLog& log = control->raft()->log();
  if (!replay.map.is_founded() || log.base().index > replay.map.version) {
    replay.map = control->map();
    return;
  }
  const LogIndex last = std::min(control->raft()->applied_index(), log.last_index());
  while (replay.map.version < last) {
    const LogIndex index{raw(replay.map.version) + 1};
    const raft::LogEntry& entry = log.at(index);
    std::optional<topology::MapChange> change;
    if (entry.kind == raft::EntryKind::command) change = topology::decode_change(entry.payload);
    if (change) {
      replay_change(replay, index, *change);
    } else {
      topology::skip(replay.map, index);
    }
  }
}

void MapChangeChecker::on_removal(Machine& machine) {
  note_number(machine);
  removed_.insert(numbers_[machine.index()]);
}

void MapChangeChecker::note_number(Machine& machine) {
  const control::Control* const control = machine.control();
  if (control != nullptr && control->is_member()) numbers_[machine.index()] = control->number();
}

template <class Step>
void MapChangeChecker::check_steps(const topology::ClusterMap& map,
                                   const std::vector<Epoch>& before,
                                   const std::vector<Step>& steps) {
  std::vector<bool> may_change(before.size());
  for (const Step& step : steps) {
    const size_t partition = raw(step.partition);
    if (partition < before.size() && step.epoch == before[partition]) may_change[partition] = true;
  }
  for (size_t i = 0; i < before.size(); ++i) {
    if (may_change[i] || map.partitions[i].epoch == before[i]) continue;
    complain_of(map, fmt::format("ends epoch {} of partition {}, but was proposed for another one",
                                 raw(before[i]), i));
  }
}

void MapChangeChecker::replay_change(Replay& replay, LogIndex index,
                                     const topology::MapChange& change) {
  const std::vector<topology::Member> members = replay.map.members;
  std::vector<Epoch> epochs(replay.map.partitions.size());
  std::ranges::transform(replay.map.partitions, epochs.begin(), &topology::Partition::epoch);
  static_cast<void>(topology::apply(replay.map, index, change));
  const topology::SeenMember* seen = nullptr;
  std::visit(
      [&](const auto& applied) {
        if constexpr (requires { applied.member; }) seen = &applied.member;
        if constexpr (requires { applied.steps; }) check_steps(replay.map, epochs, applied.steps);
      },
      change);
  check_members(replay, members, seen);
}

// `seen` is the member that the change relies on, or null.
void MapChangeChecker::check_members(Replay& replay, const std::vector<topology::Member>& before,
                                     const topology::SeenMember* seen) {
  for (const topology::Member& member : before) {
    const topology::Member* const after = replay.map.find(member.number);
    if (after != nullptr && *after == member) continue;
    LogIndex& changed_at = replay.changed_at[member.number];
    if (seen != nullptr && seen->number == member.number && seen->version < changed_at) {
      complain_of(replay.map,
                  fmt::format("changes {} as of version {}, although entry {} has changed it since",
                              member.name, raw(seen->version), raw(changed_at)));
    }
    changed_at = replay.map.version;
    if (after != nullptr || member.state != topology::MemberState::down) continue;
    const bool may_forget = healing_delay_us(replay.map, topology::kForgetAfterSetting) > 0;
    if (may_forget && was_forgotten(replay.map, member.number, member.boot)) continue;
    const bool has_successor = member.name.find('#') != std::string::npos;
    if (has_successor || removed_.contains(member.number)) continue;
    complain_of(replay.map, fmt::format("drops {}, which is down, without a REMOVE", member.name));
  }
}

void MapChangeChecker::complain_of(const topology::ClusterMap& map, const std::string& text) {
  complain(fmt::format("{} us: entry {} {}", world().now_us(), raw(map.version), text));
}

}  // namespace quoris::sim

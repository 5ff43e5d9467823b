#include "cluster/topology/split_changes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/planted.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"

namespace quoris::topology {

namespace {

// Keeps the state within the size of a setting.
constexpr size_t kReplacementsMax = 16;

void store_split_state(ClusterMap& map, const SplitState& state) {
  map.put_setting(kSplitSetting, encode_key_value(state));
}

Refused phase_is_over() {
  return {.why = Refusal::late, .message = "this phase of the split is over"};
}

void renew_only_epoch(ClusterMap& map) {
  Epoch& epoch = map.partitions.front().epoch;
  epoch = Epoch{raw(epoch) + 1};
}

void enter_split_phase(ClusterMap& map, SplitState state, SplitPhase phase) {
  state.phase = phase;
  state.since = map.version;
  state.epoch = map.partitions.front().epoch;
  state.confirmed.clear();
  store_split_state(map, state);
}

void fail_split(ClusterMap& map, SplitState state, std::string failure) {
  // A primary never resumes in a sealed epoch.
  if (state.phase == SplitPhase::sealed && state.epoch == map.partitions.front().epoch &&
      !QUORIS_PLANTED("split: an abort keeps the sealed epoch")) {
    renew_only_epoch(map);
  }
  ++state.failures;
  state.failure = std::move(failure);
  enter_split_phase(map, std::move(state), SplitPhase::none);
}

std::string split_disturbance(const ClusterMap& map, const SplitState& state) {
  for (const Member& member : map.members) {
    if (member.changed <= state.since) continue;
    if (member.departs) return member.name + " began to leave";
    return member.name + (member.state == MemberState::up ? " restarted" : " failed");
  }
  if (state.epoch != map.partitions.front().epoch &&
      !QUORIS_PLANTED("split: the seal outlives its epoch")) {
    return "the primary changed";
  }
  return split_obstacle(map, state.is_automatic);
}

}  // namespace

std::optional<Refused> apply_split_change(ClusterMap& map, const BeginSplit& change) {
  SplitState state = split_state(map);
  if (state.phase != SplitPhase::none || state.since != change.since) return phase_is_over();
  if (std::string obstacle = split_obstacle(map, change.is_automatic); !obstacle.empty()) {
    return Refused{.why = Refusal::transition, .message = std::move(obstacle)};
  }
  state.is_automatic = change.is_automatic;
  enter_split_phase(map, std::move(state), SplitPhase::preparing);
  return std::nullopt;
}

std::optional<Refused> apply_split_change(ClusterMap& map, const ConfirmSplit& change) {
  SplitState state = split_state(map);
  if (state.phase == SplitPhase::sealed ||
      !split_confirmation(map, change.number, change.boot, change.since)) {
    return phase_is_over();
  }
  state.confirmed.insert(std::ranges::lower_bound(state.confirmed, change.number), change.number);
  if (state.confirmed.size() < map.members.size() &&
      !QUORIS_PLANTED("split: one confirmation ends a phase")) {
    store_split_state(map, state);
  } else if (state.phase == SplitPhase::preparing) {
    enter_split_phase(map, std::move(state), SplitPhase::holding);
  } else {
    if (!QUORIS_PLANTED("split: the seal begins no epoch")) renew_only_epoch(map);
    enter_split_phase(map, std::move(state), SplitPhase::sealed);
  }
  return std::nullopt;
}

std::optional<Refused> apply_split_change(ClusterMap& map, const Split& change) {
  if (!is_unsplit(map)) return phase_is_over();
  const bool is_current = is_sealed(map) && map.partitions.front().epoch == change.epoch;
  if (!is_current && !QUORIS_PLANTED("split: a late Split is applied")) return phase_is_over();
  divide_partition(map);
  return std::nullopt;
}

std::optional<Refused> apply_split_change(ClusterMap& map, const AbortSplit& change) {
  SplitState state = split_state(map);
  if (state.phase == SplitPhase::none || state.since != change.since) return phase_is_over();
  ++state.timeouts;
  fail_split(map, std::move(state), "it timed out (" + split_status(map).detail + ")");
  return std::nullopt;
}

void note_replacement(ClusterMap& map, NodeNumber newcomer) {
  if (!is_unsplit(map) || QUORIS_PLANTED("split: a replacement counts as growth")) return;
  SplitState state = split_state(map);
  const auto staying = std::ranges::count(map.members, false, &Member::departs);
  if (staying <= map.replication_wanted || state.replacements.size() == kReplacementsMax) return;
  const auto dead = std::ranges::find_if(map.members, [&state](const Member& member) {
    return member.state == MemberState::down && !member.departs &&
           std::ranges::count(state.replacements, member.number, &Replacement::replaced) == 0;
  });
  if (dead == map.members.end()) return;
  state.replacements.push_back({.replaced = dead->number, .newcomer = newcomer});
  store_split_state(map, state);
}

void review_split(ClusterMap& map) {
  if (!is_unsplit(map)) return;
  SplitState state = split_state(map);
  const auto is_over = [&map](const Replacement& pair) {
    return map.find(pair.replaced) == nullptr || map.find(pair.newcomer) == nullptr;
  };
  if (std::erase_if(state.replacements, is_over) > 0) store_split_state(map, state);
  if (state.phase == SplitPhase::none) return;
  std::string failure = split_disturbance(map, state);
  if (!failure.empty()) fail_split(map, std::move(state), std::move(failure));
}

void abandon_split(ClusterMap& map, std::string_view reason) {
  if (is_splitting(map)) fail_split(map, split_state(map), std::string(reason));
}

void divide_partition(ClusterMap& map) {
  QUORIS_ASSERT(is_unsplit(map));
  if (!QUORIS_PLANTED("split: the partitions keep the sealed epoch")) renew_only_epoch(map);
  const Partition whole = map.partitions.front();
  map.partitions.assign(partition_capacity(map), whole);
  std::erase_if(map.settings, [](const Setting& setting) {
    return setting.name == kSplitSetting || kSlotsModeOf.includes(setting.name);
  });
  const std::optional<ReplaceSetting> master = record_client_master(map, whole.primary.node);
  if (master && master->value) map.put_setting(master->name, *master->value);
}

std::optional<MapChange> split_confirmation(const ClusterMap& map, NodeNumber member,
                                            BootNumber boot, LogIndex since) {
  const SplitState state = split_state(map);
  if (state.since != since || !contains(unconfirmed_members(map), member) ||
      map.find(member)->boot != boot) {
    return std::nullopt;
  }
  if (state.phase == SplitPhase::sealed) return Split{.epoch = state.epoch};
  return ConfirmSplit{.number = member, .boot = boot, .since = since};
}

}  // namespace quoris::topology

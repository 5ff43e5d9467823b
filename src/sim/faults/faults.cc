#include "sim/faults/faults.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace quoris::sim {

namespace {

using enum FaultKind;

constexpr std::array<FaultRow, kFaultKinds> kFaults = {{
    {partition, "partition", FaultTarget::network, 300, 6'000},
    {partition_inbound, "partition_inbound", FaultTarget::network, 300, 6'000},
    {partition_outbound, "partition_outbound", FaultTarget::network, 300, 6'000},
    {flicker, "flicker", FaultTarget::network, 20, 300},
    {slow_link, "slow_link", FaultTarget::network, 500, 5'000},
    {lossy_link, "lossy_link", FaultTarget::network, 500, 5'000},
    {reset, "reset", FaultTarget::network},
    {slow_disk, "slow_disk", FaultTarget::disk, 200, 4'000},
    {failing_writes, "failing_writes", FaultTarget::disk, 50, 3'000},
    {failing_syncs, "failing_syncs", FaultTarget::disk, 50, 3'000},
    {full_disk, "full_disk", FaultTarget::disk, 50, 3'000},
    {clock_jump, "clock_jump", FaultTarget::clock, 1'000, 15'000},
    {clock_drift, "clock_drift", FaultTarget::clock, 1'000, 8'000},
    {pause, "pause", FaultTarget::process, 20, 4'000},
    {kill, "kill", FaultTarget::process},
    {power_cut, "power_cut", FaultTarget::process},
    {kill_at_step, "kill_at_step", FaultTarget::process},
    {power_cut_at_step, "power_cut_at_step", FaultTarget::process},
    {power_cut_at_reply, "power_cut_at_reply", FaultTarget::process},
    {power_cut_in_snapshot, "power_cut_in_snapshot", FaultTarget::process},
    {crash_in_recovery, "crash_in_recovery", FaultTarget::process},
    {split, "split", FaultTarget::cluster, 300, 6'000},
    {cut_pair, "cut_pair", FaultTarget::cluster, 300, 6'000},
    {channel, "channel", FaultTarget::cluster, 500, 5'000},
    {restart, "restart", FaultTarget::cluster},
    {pause_past_lease, "pause_past_lease", FaultTarget::cluster, 450, 2'000},
    {power_cut_leader_at_step, "power_cut_leader_at_step", FaultTarget::cluster},
    {cut_new_leader, "cut_new_leader", FaultTarget::cluster, 300, 3'000},
    {hand_over, "hand_over", FaultTarget::cluster},
    {blackout, "blackout", FaultTarget::cluster},
    {join, "join", FaultTarget::members},
    {leave, "leave", FaultTarget::members},
    {wipe, "wipe", FaultTarget::members},
    {crash_in_takeover, "crash_in_takeover", FaultTarget::data},
    {crash_in_walk, "crash_in_walk", FaultTarget::data},
    {lead_alone, "lead_alone", FaultTarget::data, 1'200, 4'000},
    {crash_ahead, "crash_ahead", FaultTarget::data, 500, 2'000},
    {crash_at_write, "crash_at_write", FaultTarget::data, 500, 2'000},
    {crash_in_move, "crash_in_move", FaultTarget::data, 500, 2'000},
    {long_cut, "long_cut", FaultTarget::data, 5'000, 15'000},
    {cancel_wish, "cancel_wish", FaultTarget::data, 20, 6'000},
    {leave_and_fail, "leave_and_fail", FaultTarget::data, 2'500, 8'000},
    {remove_down, "remove_down", FaultTarget::data, 2'500, 8'000},
    {any_command, "any_command", FaultTarget::data},
}};

constexpr bool are_in_order() {
  for (size_t i = 0; i < kFaultKinds; ++i) {
    if (kFaults[i].kind != static_cast<FaultKind>(i)) return false;
  }
  return true;
}

static_assert(are_in_order(), "a row stands at its kind's ordinal");

constexpr std::array kNetwork = {partition,
                                 partition_inbound,
                                 partition_outbound,
                                 flicker,
                                 slow_link,
                                 lossy_link,
                                 reset,
                                 split,
                                 cut_pair,
                                 channel};
constexpr std::array kDisk = {slow_disk, failing_writes, failing_syncs, full_disk};
constexpr std::array kClock = {clock_jump, clock_drift};
constexpr std::array kCrash = {pause,
                               kill,
                               power_cut,
                               kill_at_step,
                               power_cut_at_step,
                               power_cut_at_reply,
                               power_cut_in_snapshot,
                               crash_in_recovery};
constexpr std::array kLeaderFaults = {
    pause_past_lease, power_cut_leader_at_step, cut_new_leader, hand_over, restart, blackout};
constexpr std::array kMembers = {join, leave, wipe};
constexpr std::array kCopies = {crash_in_takeover, crash_in_walk, power_cut_in_snapshot,
                                lead_alone,        crash_ahead,   crash_at_write,
                                crash_in_move,     long_cut,      cancel_wish};
constexpr std::array kOperator = {leave_and_fail, remove_down, any_command, join};
constexpr std::array kCalm = {slow_link, pause, kill, restart, join, leave};

struct Profile {
  FaultProfile shown;
  std::span<const FaultKind> kinds;
};

constexpr std::string_view kNone = "none";

constexpr std::array kProfiles = {
    Profile{.shown = {kNone, "no faults"}, .kinds = {}},
    Profile{.shown = {"calm", "a slow link, a pause, a shutdown, members that join and leave"},
            .kinds = kCalm},
    Profile{.shown = {"network", "network partitions, flapping, delays, losses, resets"},
            .kinds = kNetwork},
    Profile{.shown = {"disk", "slow, failing and full disks"}, .kinds = kDisk},
    Profile{.shown = {"clock", "clocks that jump and drift"}, .kinds = kClock},
    Profile{.shown = {"crash", "killed processes and power cuts, random and targeted"},
            .kinds = kCrash},
    Profile{.shown = {"leader", "faults that target the Raft leader at critical moments"},
            .kinds = kLeaderFaults},
    Profile{.shown = {"members", "members that join, leave, and lose their disk"},
            .kinds = kMembers},
    Profile{
        .shown = {"copies", "crashes and network partitions at critical moments of replication"},
        .kinds = kCopies},
    Profile{.shown = {"operator", "a careless operator: any command that the server accepts"},
            .kinds = kOperator},
};

constexpr std::string_view kAll = "all";

void add(std::span<const FaultKind> kinds, std::array<bool, kFaultKinds>& chosen) {
  for (const FaultKind kind : kinds) chosen[static_cast<size_t>(kind)] = true;
}

bool add_named(std::string_view word, std::array<bool, kFaultKinds>& chosen) {
  if (word == kAll) {
    chosen.fill(true);
    return true;
  }
  const auto profile =
      std::ranges::find(kProfiles, word, [](const Profile& each) { return each.shown.name; });
  if (profile != kProfiles.end()) {
    add(profile->kinds, chosen);
    return true;
  }
  const auto* const row = std::ranges::find(kFaults, word, &FaultRow::name);
  if (row == kFaults.end()) return false;
  chosen[static_cast<size_t>(row->kind)] = true;
  return true;
}

template <class Rows, class NameOf>
std::string list_names(const Rows& rows, NameOf name_of_row) {
  std::string names;
  for (const auto& row : rows) {
    if (!names.empty()) names += ", ";
    names += name_of_row(row);
  }
  return names;
}

}  // namespace

const FaultRow& row_of(FaultKind kind) { return kFaults[static_cast<size_t>(kind)]; }

std::string_view name_of(FaultKind kind) { return row_of(kind).name; }

bool is_of_cluster(FaultKind kind) { return row_of(kind).target >= FaultTarget::cluster; }

std::vector<FaultProfile> fault_profiles() {
  std::vector<FaultProfile> shown;
  shown.reserve(kProfiles.size() + 1);
  for (const Profile& profile : kProfiles) shown.push_back(profile.shown);
  shown.push_back({kAll, "all of these"});
  return shown;
}

Result<std::vector<FaultKind>> parse_faults(std::string_view text) {
  std::array<bool, kFaultKinds> chosen{};
  const std::vector<std::string_view> words = words_of_faults(text);
  for (const std::string_view word : words) {
    if (word == kNone && words.size() > 1) {
      return Error{Errc::invalid_argument, "'none' means no faults: don't name others"};
    }
    if (!add_named(word, chosen)) {
      return Error{
          Errc::invalid_argument,
          fmt::format("there is no fault '{}'; there are {} and the profiles {}, all", word,
                      list_names(kFaults, [](const auto& row) { return row.name; }),
                      list_names(kProfiles, [](const auto& each) { return each.shown.name; }))};
    }
  }
  std::vector<FaultKind> kinds;
  for (size_t i = 0; i < kFaultKinds; ++i) {
    if (chosen[i]) kinds.push_back(static_cast<FaultKind>(i));
  }
  return kinds;
}

std::vector<std::string_view> words_of_faults(std::string_view text) {
  std::vector<std::string_view> words;
  for (;;) {
    const size_t end = text.find(',');
    words.push_back(text.substr(0, end));
    if (end == std::string_view::npos) return words;
    text.remove_prefix(end + 1);
  }
}

}  // namespace quoris::sim

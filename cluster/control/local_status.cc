#include "cluster/control/local_status.h"

namespace quoris::control {

using membership::Notes;

void LocalStatus::publish(membership::Gossip& gossip, bool is_disk_failing) {
  const topology::ClusterMap& map = context_.map;
  const uint64_t now = time_.moment().monotonic_us;
  if (counts_due_us_ <= now) {
    constexpr uint64_t kMembers = 100;
    published_ = counts_;
    counts_due_us_ = now + context_.options.keys_us * (1 + map.members.size() / kMembers);
  }
  Notes notes;
  notes.map_version = raw(map.version);
  notes.keys = published_.keys;
  notes.flags |= flags_;
  // The offset is rounded, so that small changes cause no gossip.
  constexpr int64_t kStepUs = 20'000;
  if (time_.is_known()) {
    notes.clock_offset_us = time_.error_us() / kStepUs * kStepUs;
    notes.flags |= Notes::kClockKnown;
  }
  if (is_disk_failing) notes.flags |= Notes::kDiskFailing;
  if (context_.phase == Phase::stopping) notes.flags |= Notes::kLeaving;
  if (map.shares_data()) {
    notes.flags |= loading_flags();
    notes.set_behind(count_of(published_.behind));
    notes.set_redundancy(published_.redundancy);
  }
  gossip.set_notes(notes);
}

std::optional<uint32_t> LocalStatus::count_of(const Behind& behind) const {
  if (behind.map_version != context_.map.version) return std::nullopt;
  return behind.partitions;
}

uint32_t LocalStatus::loading_flags() const {
  if (!loading_since_us_) return Notes::kHasLoaded;
  const bool is_long = context_.now_us() >= *loading_since_us_ + context_.options.quick_load_us;
  return is_long ? Notes::kLoading : 0;
}

bool LocalStatus::set_flag(uint32_t flag, bool is_set) {
  const uint32_t flags = is_set ? flags_ | flag : flags_ & ~flag;
  return std::exchange(flags_, flags) != flags;
}

bool LocalStatus::set_index_state(topology::IndexState state) {
  const uint32_t flags =
      (flags_ & ~Notes::kIndexState) | (uint32_t{raw(state)} << Notes::kIndexStateShift);
  return std::exchange(flags_, flags) != flags;
}

bool LocalStatus::set_loading(bool is_loading) {
  if (is_loading == loading_since_us_.has_value()) return false;
  if (is_loading) {
    loading_since_us_ = context_.now_us();
  } else {
    loading_since_us_.reset();
    // The others learn the key count together with the end of loading.
    counts_due_us_ = 0;
  }
  return true;
}

}  // namespace quoris::control

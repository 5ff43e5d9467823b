#include "cluster/control/map_applier.h"

#include <fmt/format.h>

#include "base/assert.h"
#include "base/planted.h"
#include "cluster/control/offline/kept_map.h"

namespace quoris::control {

Status MapApplier::apply(const raft::LogEntry& entry, bool is_leader) {
  QUORIS_ASSERT(context_.is_taking_part());
  // The map that came with the answer to JOIN may include this entry.
  if (entry.index <= map_.version) return ok();
  peers_.on_commit(entry);
  if (entry.kind != raft::EntryKind::command) {
    topology::skip(map_, entry.index);
    proposals_.on_applied(entry, nullptr);
    return ok();
  }
  if (QUORIS_PLANTED("control: a follower skips a change") && !is_leader &&
      raw(entry.index) % 4 == 0) {
    topology::skip(map_, entry.index);
    return ok();
  }
  const std::optional<topology::MapChange> change = topology::decode_change(entry.payload);
  if (!change) {
    return Error{
        Errc::unsupported,
        fmt::format(
            "the cluster map was changed in a way that this version ({}) does not know: entry {}",
            context_.self.program, raw(entry.index))};
  }
  if (const auto* removal = std::get_if<topology::RemoveMember>(&*change)) {
    if (const topology::Member* member = map_.find(removal->member.number))
      proposals_.note_removal(*member);
  }
  const bool was_leaving = is_leaving();
  const ProposalRouter::Outcome outcome = topology::apply(map_, entry.index, *change);
  has_left_ = has_left_ || (was_leaving && context_.own_entry() == nullptr);
  if (!outcome) {
    ++context_.statistics.proposals_refused;
    context_.log.topic(
        LogTopic::raft,
        "raft: skipped log entry {}, so the cluster map is unchanged: its change is not valid ({})",
        raw(entry.index), outcome.error().message);
  }
  proposals_.on_applied(entry, &outcome);
  return ok();
}

Status MapApplier::restore(const raft::Snapshot& snapshot) {
  // The map that came with the answer to JOIN may be newer than the leader's snapshot.
  if (snapshot.index <= map_.version) return ok();
  Result<topology::ClusterMap> map = snapshot_map(snapshot);
  if (!map) {
    return Error{Errc::corrupt,
                 "the leader's snapshot of the cluster map can't be read: " + map.error().message};
  }
  const bool was_leaving = is_leaving();
  map_ = std::move(map).value();
  has_left_ = has_left_ || (was_leaving && context_.own_entry() == nullptr);
  return ok();
}

void MapApplier::note_departure() {
  has_left_ = has_left_ || is_leaving();
  has_departed_ = true;
}

bool MapApplier::is_leaving() const {
  const topology::Member* self = context_.own_entry();
  return self != nullptr && self->state == topology::MemberState::leaving;
}

}  // namespace quoris::control

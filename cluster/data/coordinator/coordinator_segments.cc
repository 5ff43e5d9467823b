// Coordinator: requests that stand for several commands.
// docs/internals/requests.md, "Segments" and "Bundles".
#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/coordinator/coordinator.h"

namespace quoris::data {

// A lane's marks are compared only with the ids of other requests, which lie outside the segment's
// range. So a segment that succeeds ends like any request, under its first id.
uint64_t Coordinator::adopt_segment(Command&& summary, member::Segment& segment, Epoch epoch,
                                    Ended&& ended) {
  OpenRequest& request = lanes_.add(std::move(summary), std::move(ended), segment.size());
  request.segment = &segment;
  request.wait_in_place(epoch);
  return request.id;
}

std::vector<OpenRequest*> Coordinator::expand(OpenRequest& shared) {
  std::vector<member::SegmentEntry> entries = std::exchange(shared.segment, nullptr)->expand();
  QUORIS_ASSERT(entries.size() == shared.id_count);
  std::vector<OpenRequest*> requests{&shared};
  while (requests.size() < entries.size()) {
    requests.push_back(&lanes_.split(*requests.back()));
    requests.back()->wait_in_place(shared.epoch);
    requests.back()->lower(shared.demand());
  }
  for (size_t i = 0; i < entries.size(); ++i) {
    member::SegmentEntry& entry = entries[i];
    OpenRequest& request = *requests[i];
    entry.command.ticket = shared.command.ticket;
    request.command = std::move(entry.command);
    request.ended = std::move(entry.ended);
    set_timeout(request.command);
    const member::SegmentEntry& own =
        QUORIS_PLANTED("segments: all entries have the last one's position") ? entries.back()
                                                                             : entry;
    request.note_run(in_place_run(shared.epoch, own.before, own.after), entry.after > entry.before);
  }
  return requests;
}

// All entries are in the lane before any is retried. Otherwise a read would be sent without a
// lookup, and could see a later write of its connection.
void Coordinator::retry_segment(OpenRequest& shared) {
  QUORIS_REACHED("data: the entries of a segment are retried");
  for (OpenRequest* const request : expand(shared)) {
    if (request->command.is_read && QUORIS_PLANTED("segments: a read reruns without a lookup")) {
      request->in_place.reset();
    }
    on_uncertain(*request);
  }
}

// The shared request's outcome says nothing about an entry: the ReplyGate refuses a segment as soon
// as one of its commands has changed nothing.
void Coordinator::fail_segment(OpenRequest& shared) {
  QUORIS_REACHED("data: a segment times out");
  for (OpenRequest* const request : expand(shared)) {
    const bool has_written = request->effect_if_lost == Effect::in_doubt &&
                             !QUORIS_PLANTED("segments: a timeout denies the writes");
    end(*request, has_written ? Outcome::uncertain : Outcome::refused);
  }
}

// --- blocking commands --------------------------------------------------------------------------

// The lane's later requests ran after the pop or not at all, so none of their changes has survived.
// They leave the coordinator, where they would time out and keep the floor from rising.
bool Coordinator::suspend_lane(OpenRequest& pop) {
  Lane* lane = pop.lane;
  if (pop.demand() != Demand::wanted || pop.id < lane->executed) return false;
  for (const OpenRequest* one = pop.next; one != nullptr; one = one->next) {
    if (one->is_sent() || one->is_parked()) return false;
  }
  QUORIS_REACHED("data: a pop that a failover has undone runs anew");
  const Command command = std::move(pop.command);
  const Ended ended = std::move(pop.ended);
  std::vector<SuspendedRequest> later;
  for (lane = lanes_.remove(pop); lane != nullptr; lane = lanes_.remove(*lane->first)) {
    OpenRequest& one = *lane->first;
    const bool may_run =
        one.demand() == Demand::wanted && !one.is_harmful && !one.command.content.empty();
    later.push_back({std::move(one.command), std::move(one.ended), may_run});
  }
  delegate_.on_pop_lost(command, std::move(later));
  ended(Outcome::redirected, {});
  return true;
}

void Coordinator::resubmit(std::vector<SuspendedRequest>&& requests) {
  for (SuspendedRequest& one : requests) {
    if (one.may_run) {
      submit(std::move(one.command), std::move(one.ended));
    } else {
      lanes_.add(std::move(one.command), std::move(one.ended)).lower(Demand::given_up);
    }
  }
}

// --- bundles ------------------------------------------------------------------------------------

// The primary refuses the lane's later requests until the first command arrives.
void Coordinator::on_bundle_returned(OpenRequest& bundle) {
  Lane& lane = *bundle.lane;
  if (bundle.is_given_up() || bundle.is_in_doubt() || bundle.id < lane.executed) {
    return end(bundle, Outcome::refused);
  }
  QUORIS_REACHED("data: a bundle expands");
  bundle.set_state(Attempt::queued);
  expand_bundle(bundle);
  for (OpenRequest* later = bundle.next; later != nullptr; later = later->next) {
    if (later->state() != Attempt::queued) continue;
    if (later->attempt > 0) later->not_before_us = 0;
    // These would most likely be returned too, each at the cost of a round trip.
    if (later->command.bundle != nullptr && later->effect() == Effect::none) expand_bundle(*later);
  }
  pump(lane);
}

void Coordinator::expand_bundle(OpenRequest& bundle) {
  std::vector<member::SegmentEntry> entries = bundle.command.bundle->expand();
  QUORIS_ASSERT(entries.size() == bundle.id_count);
  const uint32_t harmful = bundle.is_harmful ? bundle.accused_command : 0;
  OpenRequest* request = nullptr;
  for (member::SegmentEntry& entry : entries) {
    request = request == nullptr ? &bundle : &lanes_.split(*request);
    entry.command.ticket = bundle.command.ticket;
    entry.command.timeout_us = bundle.command.timeout_us;
    request->command = std::move(entry.command);
    request->ended = std::move(entry.ended);
    request->attempt = bundle.attempt;
    request->first_epoch = bundle.first_epoch;
    request->epoch = bundle.epoch;
    request->may_run = bundle.may_run;
    request->is_harmful = request->id - bundle.id + 1 == harmful;
    request->awaited = bundle.awaited;
    request->failovers = bundle.failovers;
    request->held_us = bundle.held_us;
    request->due_us = bundle.due_us;
    request->lower(bundle.demand());
  }
}

}  // namespace quoris::data

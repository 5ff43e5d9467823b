// Coordinator: requests that stand for several commands. docs/protocol.md, "Segments".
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

}  // namespace quoris::data

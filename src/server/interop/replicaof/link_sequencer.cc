#include "server/interop/replicaof/link_sequencer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"
#include "command/errors.h"
#include "server/exec/link_gate.h"
#include "server/interop/replicaof/repeats.h"
#include "server/routing/inline_scripts.h"
#include "server/routing/remote_request.h"

namespace quoris::server {

namespace {

// No partition ever gets there.
constexpr LinkPosition kUnreachablePosition{.copy = {.generation = UINT64_MAX}};

}  // namespace

LinkSequencer::LinkSequencer(uint64_t generation, size_t partitions)
    : generation_(generation),
      previous_(partitions),
      known_(std::make_shared<Known>(Known{.markers = std::vector<LinkMarker>(partitions)})) {}

void LinkSequencer::begin_session(SessionId session) {
  session_ = session;
  expected_.clear();
}

// Each command takes more than one byte of the stream, so positions of parcels don't overlap.
void LinkSequencer::expect(const Parcel& parcel) {
  for (uint32_t following = parcel.commands; following-- > 0;) {
    expected_.push_back(parcel.marker);
    expected_.back().position.number -= following;
  }
}

void LinkSequencer::restart_chains() {
  QUORIS_ASSERT(expected_.empty());
  is_broken_ = false;
  std::ranges::transform(known_->markers, previous_.begin(), &LinkMarker::position);
}

member::Ended LinkSequencer::stamp(member::Command& request, member::Ended ended) {
  QUORIS_ASSERT(!expected_.empty());
  const size_t partition = raw(request.partition);
  LinkPosition& previous = previous_[partition];
  const LinkPosition acknowledged = known_->markers[partition].position;
  const LinkStamp stamp{
      .generation = generation_,
      .previous = is_broken_ ? kUnreachablePosition : std::max(previous, acknowledged),
      .marker = expected_.front()};
  previous = std::max(previous, stamp.marker.position);

  const ForwardedCaller nobody{std::string(), std::string()};
  RemoteRequestWriter stamped(RemoteRequestKind::from_link, nobody);
  stamped.word(encode_fields(stamp));
  stamped.word(inline_scripts(request.content, std::exchange(request.attachments, {})));
  request.content = stamped.take();
  request.is_read = false;  // the marker may change

  return [known = known_, partition, acknowledged, ended = std::move(ended)](
             member::Outcome outcome, std::string&& reply) {
    using Verdict = LinkAnswer::Verdict;
    if (outcome != member::Outcome::done) return ended(outcome, std::move(reply));
    LinkAnswer answer = decode_fields<LinkAnswer>(reply).value_or(LinkAnswer());
    if (answer.verdict != Verdict::fenced) {
      if (answer.marker.position < acknowledged) known->has_lost_writes = true;
      LinkMarker& marker = known->markers[partition];
      if (answer.marker.position >= marker.position) marker = std::move(answer.marker);
    }
    if (answer.verdict == Verdict::ran) return ended(outcome, std::move(answer.reply));
    if (answer.verdict == Verdict::duplicate) return ended(outcome, "+OK\r\n");
    ended(member::Outcome::refused,
          std::string(answer.verdict == Verdict::gap ? command::errors::kLinkGapReply
                                                     : command::errors::kLinkFencedReply));
  };
}

void LinkSequencer::end_command(std::optional<std::string_view> error_code) {
  QUORIS_ASSERT(!expected_.empty());
  expected_.pop_front();
  // EXECABORT hides the code of its reason.
  if (error_code && (*error_code == "EXECABORT" || is_worth_another_try(*error_code))) {
    break_chains();
  }
}

LinkPosition LinkSequencer::lowest_position() const {
  return std::ranges::min_element(known_->markers, {}, &LinkMarker::position)->position;
}

LinkPosition LinkSequencer::highest_position() const {
  return std::ranges::max_element(known_->markers, {}, &LinkMarker::position)->position;
}

std::optional<LinkCheckpoint> LinkSequencer::common_checkpoint() const {
  if (lowest_position().copy != highest_position().copy) return std::nullopt;
  std::optional<LinkCheckpoint> oldest;
  for (const LinkMarker& marker : known_->markers) {
    if (!marker.checkpoint) return std::nullopt;
    if (!oldest || marker.checkpoint->offset < oldest->offset) oldest = marker.checkpoint;
  }
  return oldest;
}

}  // namespace quoris::server

#include "server/exec/link_gate.h"

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "server/interop/replicaof/replicaof.h"
#include "server/node/node.h"
#include "store/link_marker_key.h"

namespace quoris::server {

namespace {

// A partition without a marker is at position zero.
LinkMarker read_link_marker(Node& node, DbIndex partition) {
  store::Keyspace& keyspace = node.store().db(partition);
  const store::Entry* const entry = keyspace.find(keyspace.hashed(store::kLinkMarkerKey));
  if (entry == nullptr || entry->type() != store::Type::string) return {};
  return decode_fields<LinkMarker>(entry->string().bytes).value_or(LinkMarker());
}

void write_link_marker(Node& node, DbIndex partition, const LinkMarker& marker) {
  const std::string value = encode_fields(marker);
  const store::Mutation mutation{.kind = store::MutationKind::put_string,
                                 .db = partition,
                                 .encoding = store::Encoding::raw,
                                 .version = node.store().versions().next(node.data_time_ms()),
                                 .expire_at_ms = store::kLinkMarkerExpiryMs,
                                 .key = store::kLinkMarkerKey,
                                 .value = value};
  const bool is_applied = store::apply(node.store(), mutation);
  QUORIS_ASSERT(is_applied);
  node.outbox().emit(mutation);
}

// Moves `marker` forward to `next`. Returns false if it is there already.
bool advance_link_marker(LinkMarker& marker, const LinkMarker& next) {
  if (next.position.copy < marker.position.copy) return false;
  if (next.position.copy > marker.position.copy) marker.checkpoint.reset();
  const bool has_position = next.position > marker.position;
  const bool has_checkpoint =
      next.checkpoint && next.checkpoint != marker.checkpoint &&
      (!marker.checkpoint || next.checkpoint->offset >= marker.checkpoint->offset);
  if (has_position) marker.position = next.position;
  if (has_checkpoint) marker.checkpoint = next.checkpoint;
  return has_position || has_checkpoint;
}

LinkAnswer::Verdict link_verdict(uint64_t generation, const LinkMarker& marker,
                                 const LinkStamp& stamp) {
  using Verdict = LinkAnswer::Verdict;
  if (stamp.generation != generation) {
    QUORIS_REACHED("server: a request of an ended link arrives");
    return QUORIS_PLANTED("server: an ended link is not fenced") ? Verdict::ran : Verdict::fenced;
  }
  if (marker.position >= stamp.marker.position) {
    if (!stamp.marker.checkpoint) QUORIS_REACHED("server: a request of a link arrives again");
    return QUORIS_PLANTED("server: a command of the source is applied twice") ? Verdict::ran
                                                                              : Verdict::duplicate;
  }
  if (marker.position < stamp.previous) {
    QUORIS_REACHED("server: a request of a link follows one that failed");
    return QUORIS_PLANTED("server: a command of the source is skipped") ? Verdict::ran
                                                                        : Verdict::gap;
  }
  return Verdict::ran;
}

}  // namespace

LinkAnswer admit_link_request(Node& node, DbIndex partition, const LinkStamp& stamp,
                              const LinkRequest& run) {
  LinkAnswer answer{.marker = read_link_marker(node, partition)};
  answer.verdict = link_verdict(node.replica().generation(), answer.marker, stamp);
  node.outbox().begin();
  const bool has_run = answer.verdict == LinkAnswer::Verdict::ran && run(answer.reply);
  const bool is_applied = has_run || answer.verdict == LinkAnswer::Verdict::duplicate;
  if (is_applied && advance_link_marker(answer.marker, stamp.marker)) {
    write_link_marker(node, partition, answer.marker);
  }
  node.outbox().end();
  return answer;
}

bool is_within_full_copy(Node& node, DbIndex partition) {
  const LinkPosition position = read_link_marker(node, partition).position;
  return position != LinkPosition() && !position.is_in_stream;
}

}  // namespace quoris::server

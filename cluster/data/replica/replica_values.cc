// Replica: how its values are compared with the other replicas', and whether they are mere copies.
#include <algorithm>
#include <limits>
#include <utility>

#include "base/assert.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/data/replica/replica.h"

namespace quoris::data {

namespace {

// The note that holds `copied_from_`. An installation numbers its notes from 0.
constexpr uint64_t kCopySourceNote = std::numeric_limits<uint64_t>::max();

// A request for a scrub pass is repeated, because it ends with the primary's epoch.
constexpr uint64_t kScrubRequestRetryUs = 2'000'000;

}  // namespace

// --- the scrub and read repair ------------------------------------------------------------------

void Replica::on_contents(const ScrubHashes& message, NodeNumber primary) {
  const bool is_odd = message.bits > kLeafBitsMax ||
                      message.from + message.hashes.size() > size_t{1} << message.bits;
  const bool is_first = message.from == 0 && message.part == 0;
  const bool has_agreed = std::exchange(has_agreed_, false) || is_first;
  if (is_odd || !is_at(message.count)) return;
  ScrubHashes own = message;
  for (uint32_t i = 0; i < message.hashes.size(); ++i) {
    const ReplicaStore::LeafContent leaf =
        context_.replica_store().content_of(index_, message.bits, message.from + i, message.part);
    context_.stats().values_compared += leaf.keys;
    own.hashes[i] = leaf.hash;
  }
  has_agreed_ = has_agreed && own == message;
  if (own != message && damaged_leaves_.empty()) context_.peers().send(primary, own);
}

void Replica::note_damaged(const std::vector<std::string>& keys) {
  for (const std::string& key : keys) {
    damaged_leaves_.insert(context_.replica_store().smallest_leaf_of(index_, key));
  }
}

void Replica::drop_damaged(NodeNumber primary) {
  if (damaged_leaves_.empty() || !is_in_sync() || deferred_changes_ != nullptr) return;
  context_.stats().leaves_differed += damaged_leaves_.size();
  ReplicaStore& replica_store = context_.replica_store();
  const Covered none(kLeafBitsMax);
  state_.lose(Completeness::partial, state_.position);
  replica_store.begin();
  for (const uint32_t leaf : std::exchange(damaged_leaves_, {})) {
    const std::string removal = replica_store.removal_of(
        index_, none, leaf, leaf + 1, replica_store.keys_of(index_, kLeafBitsMax, leaf).keys);
    const bool is_good = removal.empty() || replica_store.apply(index_, removal);
    QUORIS_ASSERT(is_good);
  }
  replica_store.keep(index_, state_, context_.now_ms());
  replica_store.end();
  repair(primary, Divergence::values);
}

// --- copied values ------------------------------------------------------------------------------

void Replica::recall_copy() {
  const std::optional<std::string> note = context_.replica_store().note(index_, kCopySourceNote);
  if (!note || QUORIS_PLANTED("data: a restart verifies a refill")) return;
  copied_from_ = static_cast<NodeNumber>(parse_uint64(*note).value_or(0));
}

void Replica::keep_copy_source(std::optional<NodeNumber> source) {
  if (std::exchange(copied_from_, source) == source) return;
  ReplicaStore& replica_store = context_.replica_store();
  if (!source) return replica_store.drop_note(index_, kCopySourceNote);
  const bool is_kept = replica_store.keep_note(index_, kCopySourceNote,
                                               std::to_string(raw(*source)), context_.now_ms());
  QUORIS_ASSERT(is_kept);
}

// The note precedes the values in the log. Values that replace outvoted ones have won a vote.
void Replica::note_copy(NodeNumber sender) {
  if (divergence_ == Divergence::values || copied_from_ == sender) return;
  if (copied_from_ == topology::kNoNode) return;
  context_.replica_store().begin();
  keep_copy_source(copied_from_ ? topology::kNoNode : sender);
  context_.replica_store().end();
}

void Replica::note_verified() {
  if (!copied_from_) return;
  context_.replica_store().begin();
  keep_copy_source(std::nullopt);
  context_.replica_store().end();
}

void Replica::request_verification(NodeNumber primary) {
  if (!copied_from_ || !is_in_sync() || !context_.peers().is_linked(primary)) return;
  const uint64_t now_us = context_.now_us();
  if (now_us < request_verification_us_) return;
  request_verification_us_ = now_us + kScrubRequestRetryUs;
  context_.peers().send(primary, ScrubPass{.where = where(), .step = ScrubPass::Step::requested});
}

void Replica::on_scrub_pass(const ScrubPass& message, NodeNumber primary) {
  if (message.step == ScrubPass::Step::confirmed && message.pass == agreed_pass_) note_verified();
  if (message.step != ScrubPass::Step::ended || !is_in_sync()) return;
  // The primary sends no hashes of an empty partition.
  if (!has_agreed_ && !context_.replica_store().is_empty(index_)) return;
  agreed_pass_ = message.pass;
  context_.peers().send(
      primary, ScrubPass{.where = where(), .pass = message.pass, .step = ScrubPass::Step::agreed});
}

}  // namespace quoris::data

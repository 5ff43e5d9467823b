#include "cluster/data/resync/verification.h"

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

// The pause after a pass that has not verified the replicas. After a tie it is longer, because the
// next pass succeeds only once a client has replaced the key.
constexpr uint64_t kVerificationRetryUs = 1'000'000;
constexpr uint64_t kVerificationAfterTieUs = 10'000'000;

}  // namespace

bool Verification::is_needed() const { return is_requested_ || replica_.copied_from(); }

bool Verification::is_due() const {
  if (!is_needed() || progress_.in_sync_replicas().size() < others().size()) return false;
  const uint64_t pause_us = read_repair_.has_tie() ? kVerificationAfterTieUs : kVerificationRetryUs;
  return pass_ == 0 || context_.now_us() >= ended_us_ + pause_us;
}

std::vector<NodeNumber> Verification::others() const {
  std::vector<NodeNumber> nodes = entry_.replicas;
  for (const NodeNumber node : entry_.future) {
    if (!topology::contains(nodes, node)) nodes.push_back(node);
  }
  std::erase(nodes, context_.self());
  return nodes;
}

void Verification::end_pass() {
  if (!is_needed()) return;
  ++pass_;
  ended_us_ = context_.now_us();
  awaited_ = others();
  send(ScrubPass::Step::ended);
  if (awaited_.empty()) confirm();
}

void Verification::on_message(NodeNumber from, const ScrubPass& message) {
  if (message.step == ScrubPass::Step::requested) is_requested_ = true;
  if (message.step != ScrubPass::Step::agreed || message.pass != pass_) return;
  if (std::erase(awaited_, from) == 0) return;
  if (awaited_.empty() || QUORIS_PLANTED("data: one replica's agreement verifies a refill")) {
    confirm();
  }
}

void Verification::send(ScrubPass::Step step) const {
  const ScrubPass message{
      .where = {.partition = index_, .epoch = entry_.epoch}, .pass = pass_, .step = step};
  for (const NodeNumber node : others()) context_.peers().send(node, message);
}

void Verification::confirm() {
  QUORIS_REACHED("data: a scrub pass verifies a refill");
  is_requested_ = false;
  replica_.note_verified();
  read_repair_.end_tie();
  send(ScrubPass::Step::confirmed);
}

}  // namespace quoris::data

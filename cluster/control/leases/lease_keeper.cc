#include "cluster/control/leases/lease_keeper.h"

#include <algorithm>

#include "base/assert.h"
#include "base/planted.h"
#include "base/units.h"

namespace quoris::control {

namespace {

bool may_have_lease(const topology::Member* member, BootNumber boot) {
  return member != nullptr && member->boot == boot && is_serving(*member);
}

}  // namespace

void LeaseKeeper::on_leader_change() {
  grants_.clear();
  renewal_due_us_ = std::min(renewal_due_us_, context_.now_us());
}

bool LeaseKeeper::may_hold_lease() const {
  return may_have_lease(context_.own_entry(), context_.self.file.boot) &&
         !status_.must_load_first();
}

uint64_t LeaseKeeper::until_us() const {
  return may_hold_lease() ? lease_.until_us(context_.map.version) : 0;
}

uint64_t LeaseKeeper::left_us() const {
  const uint64_t until = until_us();
  return until - std::min(until, context_.now_us());
}

uint64_t LeaseKeeper::unslewed_us() const { return context_.env.clock.unslewed_ns() / kNsPerUs; }

// The margin is a third of a whole lease, however little of it the leader has passed on. It covers
// a fifth of error in each clock, including those of the leader and the voters. Linux lets NTP
// change the tick by a tenth.
uint64_t LeaseKeeper::reads_until_us() const {
  const uint64_t until = until_us();
  if (until == 0) return 0;
  const uint64_t now = context_.now_us();
  uint64_t left = until - std::min(until, now);
  if (!QUORIS_PLANTED("lease: reads trust a slewed clock")) {
    const uint64_t unslewed_until = lease_.unslewed_until_us();
    left = std::min(left, unslewed_until - std::min(unslewed_until, unslewed_us()));
  }
  const uint64_t margin = QUORIS_PLANTED("lease: reads use the whole lease")
                              ? 0
                              : context_.options.raft.election_timeout_us / 3;
  return left > margin ? now + left - margin : 0;
}

uint64_t LeaseKeeper::max_us() const {
  const raft::Options& options = context_.options.raft;
  return raft::lengthened(options.election_timeout_us, options.drift_permille);
}

void LeaseKeeper::renew(const raft::Raft& raft, bool awaits_token) {
  QUORIS_ASSERT(context_.is_taking_part());
  const uint64_t now = context_.now_us();
  renewal_due_us_ = now + context_.options.lease_renew_us;
  if (!may_hold_lease() || context_.phase != Phase::member || !time_.is_known()) return;
  if (awaits_token && !first_map() && !QUORIS_PLANTED("restore: a lease precedes the token"))
    return;
  if (raft.is_leader()) return take_own(raft);
  const NodeNumber leader = raft.leader();
  if (leader == raft::kNobody || leader == context_.self.number) return;
  const uint64_t sequence = lease_.ask(now, unslewed_us() - now);
  peers_.send(leader, LeaseRequest{.sequence = sequence, .boot = context_.self.file.boot});
}

void LeaseKeeper::take_own(const raft::Raft& raft) {
  const uint64_t unslewed = unslewed_us();
  const uint64_t now = context_.now_us();
  const uint64_t until = raft.lease_until_us();
  if (may_grant(raft) && until > now)
    lease_.take(raft.term(), until, required_map(raft), unslewed - now);
}

void LeaseKeeper::on_grant(const bus::Sender& from, const LeaseGrant& grant,
                           const raft::Raft& raft) {
  // A late grant from an earlier leader is valid, because that leader's own lease covers it.
  if (peers_.number_of(from) == topology::kNoNode) return;
  // A correct leader grants no more than its own lease, which is at most an election timeout, and
  // never for a term that this node has not seen.
  const raft::Options& options = context_.options.raft;
  if (grant.term <= raft.term() && grant.duration_us <= options.election_timeout_us) {
    lease_.on_grant(grant, options.drift_permille);
  }
}

// A leader may grant once its map has all that earlier leaders committed (for example, that a
// member is down) and their leases have expired. The map may lag behind the entries of the current
// term, because the leader waits for the affected leases before it proposes those.
bool LeaseKeeper::may_grant(const raft::Raft& raft) const {
  return raft.is_settled_leader() && raft.log().term_at(context_.map.version) == raft.term() &&
         context_.now_us() >= raft.may_act_from_us();
}

// The map version that a holder must have applied for its lease to count. It is the commit index:
// if the leader's disk is slow, others apply entries first and may have taken over partitions.
LogIndex LeaseKeeper::required_map(const raft::Raft& raft) const {
  const LogIndex applied = context_.map.version;
  if (QUORIS_PLANTED("control: a lease names what the leader has applied")) return applied;
  return std::max(applied, raft.commit_index());
}

// A deposed leader may still take requests. That is safe: its own lease expires, and no grant
// outlasts it.
void LeaseKeeper::on_request(const bus::Sender& from, const LeaseRequest& request,
                             const raft::Raft& raft) {
  if (!raft.is_leader()) return;
  const NodeNumber node = peers_.number_of(from);
  if (context_.map.find(node) != nullptr) grants_.note_request(node, request);
}

void LeaseKeeper::answer_request(NodeNumber node, const raft::Raft& raft) {
  // The leader renews with each heartbeat too, or the part for reads would lapse on slow links.
  if (until_us() > context_.now_us()) take_own(raft);
  if (!grants_.has_request(node) || !may_grant(raft)) return;
  const LeaseRequest request = grants_.take_request(node);
  LeaseGrant grant{
      .sequence = request.sequence, .term = raft.term(), .map_version = required_map(raft)};
  const uint64_t now = context_.now_us();
  uint64_t own_until = raft.lease_until_us();
  if (QUORIS_PLANTED("control: a deposed leader grants")) {
    own_until = now + context_.options.raft.election_timeout_us;
  }
  if (may_have_lease(context_.map.find(node), request.boot)) {
    grant.duration_us = grants_.grant(node, now, own_until);
  }
  Statistics& statistics = context_.statistics;
  ++(grant.duration_us > 0 ? statistics.leases_granted : statistics.leases_denied);
  peers_.send(node, grant);
}

}  // namespace quoris::control

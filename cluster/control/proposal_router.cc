#include "cluster/control/proposal_router.h"

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::control {

void ProposalRouter::on_leader_change() {
  requests_.clear();
  proposals_.send_again(context_.now_us());
}

void ProposalRouter::add(const topology::MapChange& change, ProposalDone done) {
  // A join times out early, because the new node retries by itself. A lingering proposal could
  // admit it again after it has joined through another member and left.
  constexpr uint64_t kJoinRetries = 5;
  const uint64_t timeout_us = std::holds_alternative<topology::AddMember>(change)
                                  ? kJoinRetries * context_.options.join_retry_us
                                  : context_.options.proposal_timeout_us;
  proposals_.add(topology::encode_change(change), std::move(done), context_.now_us(), timeout_us);
}

void ProposalRouter::send_due(raft::Raft& raft) {
  const uint64_t now = context_.now_us();
  for (const Propose& proposal : proposals_.take_due(now, context_.options.proposal_retry_us)) {
    if (raft.is_leader()) {
      if (append(context_.self.number, proposal, raft)) {
        proposals_.note_asked(proposal.request);
      } else {
        take_answer({.request = proposal.request});
      }
    } else if (raft.leader() != raft::kNobody) {
      proposals_.note_asked(proposal.request);
      peers_.send(raft.leader(), proposal);
    }
  }
}

void ProposalRouter::on_answer(const bus::Sender& from, const ProposeAnswer& answer) {
  if (peers_.number_of(from) != topology::kNoNode) take_answer(answer);
}

void ProposalRouter::take_answer(const ProposeAnswer& answer) {
  proposals_.on_answer(answer, context_.map.version, context_.now_us(),
                       context_.options.proposal_retry_us);
}

void ProposalRouter::on_propose(const bus::Sender& from, const Propose& proposal,
                                raft::Raft& raft) {
  const NodeNumber node = peers_.number_of(from);
  if (node == topology::kNoNode || requests_.size() >= context_.options.proposals_max) return;
  if (!append(node, proposal, raft)) answer(node, {.request = proposal.request});
}

// True if the proposal is in the log, from this call or an earlier one.
bool ProposalRouter::append(NodeNumber from, const Propose& proposal, raft::Raft& raft) {
  if (requests_.has(from, proposal.request)) return true;
  if (!leader_loop_.may_lead(raft)) return false;
  const std::optional<topology::MapChange> change = topology::decode_change(proposal.change);
  if (!change) return false;
  const uint64_t now = context_.now_us();
  if (is_late_join(*change, now)) return false;
  const auto index = raft.propose(now, proposal.change);
  if (!index) return false;
  requests_.add(*index, {.from = from, .request = proposal.request, .term = raft.term()});
  // This also happens when an answer is lost and the proposer asks again.
  if (QUORIS_FAULT_POINT("control: a proposal is logged twice")) {
    static_cast<void>(raft.propose(context_.now_us(), proposal.change));
  }
  return true;
}

// The change could admit a node again that has joined through another member and left since.
bool ProposalRouter::is_late_join(const topology::MapChange& change, uint64_t now) {
  const auto* const join = std::get_if<topology::AddMember>(&change);
  if (join == nullptr) return false;
  if (const topology::Member* member = context_.map.find_identity(join->newcomer.identity)) {
    // Its removal may be among the entries that are not applied yet.
    return member->departs && leader_loop_.has_unapplied_proposals();
  }
  return former_members_.refuses(join->newcomer, now, context_.options.proposal_timeout_us);
}

void ProposalRouter::on_applied(const raft::LogEntry& entry, const Outcome* outcome) {
  for (const auto& [index, request] : requests_.take(entry.index)) {
    ProposeAnswer reply{.request = request.request};
    if (index == entry.index && request.term == entry.term && outcome != nullptr) {
      reply.index = index;
      reply.is_refused = !outcome->has_value();
      if (reply.is_refused) {
        reply.why = static_cast<uint8_t>(outcome->error().why);
        reply.message = outcome->error().message;
      } else {
        reply.number = (*outcome)->number;
      }
    }
    answer(request.from, reply);
  }
}

void ProposalRouter::answer(NodeNumber to, const ProposeAnswer& answer) {
  if (QUORIS_PLANTED("control: a proposal is not answered")) return;
  if (to == context_.self.number) return take_answer(answer);
  peers_.send(to, answer);
}

}  // namespace quoris::control

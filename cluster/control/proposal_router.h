// ProposalRouter: carries proposed map changes to the leader, and their outcomes back. Every member
// forwards and retries its own proposals; the leader appends them to Raft's log and answers once
// they are applied. proposals.h has the bookkeeping of both sides.
#pragma once

#include "base/table_sizes.h"
#include "cluster/control/leader/former_members.h"
#include "cluster/control/leader/leader_loop.h"
#include "cluster/control/proposals.h"

namespace quoris::control {

class ProposalRouter {
 public:
  using Outcome = Result<topology::Applied, topology::Refused>;

  ProposalRouter(const Context& context, PeerDirectory& peers, const LeaderLoop& leader_loop)
      : context_(context), peers_(peers), leader_loop_(leader_loop) {}

  void on_leader_change();

  // --- the proposer ---------------------------------------------------------------------------
  // This node's own proposals, for their deadlines and results.
  [[nodiscard]] Proposals& own() { return proposals_; }

  [[nodiscard]] const Proposals& own() const { return proposals_; }

  void add(const topology::MapChange& change, ProposalDone done);
  void send_due(raft::Raft& raft);
  void on_answer(const bus::Sender& from, const ProposeAnswer& answer);

  // --- the leader -----------------------------------------------------------------------------
  void on_propose(const bus::Sender& from, const Propose& proposal, raft::Raft& raft);
  // Answers the proposals that waited for `entry`. `outcome` is null if it is not a map change.
  void on_applied(const raft::LogEntry& entry, const Outcome* outcome);

  void note_removal(const topology::Member& member) { former_members_.add(member); }

  void report_tables(TableSizes& tables) const {
    tables.add("map_proposals", proposals_.size() + requests_.size());
  }

 private:
  [[nodiscard]] bool append(NodeNumber from, const Propose& proposal, raft::Raft& raft);
  [[nodiscard]] bool is_late_join(const topology::MapChange& change, uint64_t now);
  void answer(NodeNumber to, const ProposeAnswer& answer);
  void take_answer(const ProposeAnswer& answer);

  const Context& context_;
  PeerDirectory& peers_;
  const LeaderLoop& leader_loop_;
  Proposals proposals_;
  Requests requests_;
  FormerMembers former_members_;
};

}  // namespace quoris::control

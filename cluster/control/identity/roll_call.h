// RollCall: keeps a restarted member, which may run on a restored volume, from electing a leader
// that lacks committed entries.
//
// The member doesn't vote until it has heard a leader, all voters have answered, or a timeout has
// passed. Until its first lease, it then votes only for logs that reach the commit position of
// every voter that is connected, or just was. A node that soon hears a leader sends nothing.
// docs/internals/restores.md.
#pragma once

#include <map>
#include <optional>

#include "cluster/control/peer_directory.h"
#include "cluster/raft/raft.h"

namespace quoris::control {

class RollCall {
 public:
  RollCall(const Context& context, const bus::Links& links, PeerDirectory& peers)
      : context_(context), links_(links), peers_(peers) {}

  // Called when the bus starts.
  void begin() { began_us_ = context_.now_us(); }

  // Called in each turn, before Raft's timers.
  void run(raft::Raft& raft, bool has_had_lease);
  void on_message(NodeNumber from, const RollCallMessage& message, raft::Raft& raft);
  void on_refused(const bus::RefusalReport& report);

  // Returns true while this node withholds its vote.
  [[nodiscard]] bool is_waiting() const { return state_ == State::waiting; }

 private:
  enum class State : uint8_t { waiting, voting, over };

  struct Voter {
    BootNumber boot{0};  // of the process that is being asked
    unsigned calls_left = 0;
    uint64_t call_due_us = 0;
    uint64_t connected_us = 0;  // when its link was last seen to work
    std::optional<raft::LogBase> committed{};
  };

  [[nodiscard]] uint64_t elapsed_us() const;
  [[nodiscard]] uint64_t wait_us() const;
  [[nodiscard]] bool claims_whole_log() const;
  [[nodiscard]] bool is_missing(NodeNumber voter) const;
  [[nodiscard]] raft::LogBase vote_floor() const;
  [[nodiscard]] uint64_t term_step(Term term) const;
  void call(NodeNumber number, const raft::Raft& raft);
  void send(NodeNumber to, const raft::Raft& raft, bool wants_answer);
  void end_wait_if_due(const raft::Raft& raft);

  const Context& context_;
  const bus::Links& links_;
  PeerDirectory& peers_;
  bool has_logged_ = false;
  bool has_claimed_log_ = false;
  State state_ = State::waiting;
  std::optional<uint64_t> began_us_;
  std::optional<Term> called_in_;  // the last term in which this node took part in a roll call
  std::map<NodeNumber, Voter> voters_;
};

}  // namespace quoris::control

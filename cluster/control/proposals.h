// Proposals: the map changes that this node has requested, and their results.
//
// A proposal is pending until it is applied, is refused or times out. It is resent to each new
// leader, which is safe because changes are idempotent (map_change.h).
//
// take_ready() returns each proposal once. The caller enforces Options::proposals_max. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "cluster/control/messages.h"
#include "cluster/control/proposal_result.h"

namespace quoris::control {

class Proposals {
 public:
  struct Pending {
    std::string change;
    ProposalDone done;
    uint64_t send_at_us = 0;
    uint64_t give_up_at_us = 0;
    // The leader's answer, which is held until this node has applied the entry.
    LogIndex awaited{0};
    ProposalResult result{};
  };

  void add(std::string change, ProposalDone done, uint64_t now_us, uint64_t timeout_us);

  // Each boot has its own request numbers.
  void begin_boot(BootNumber boot) { last_request_ = raw(boot) << 32U; }

  // Number of proposals that have no answer yet.
  [[nodiscard]] size_t size() const { return pending_.size(); }

  // Proposals that are to be sent now; each is due again after `retry_us`.
  [[nodiscard]] std::vector<Propose> take_due(uint64_t now_us, uint64_t retry_us);
  // Records that a leader was sent the proposal. Until then it cannot take effect.
  void note_asked(uint64_t request);
  // Returns the next deadline, or the maximum if there is none.
  [[nodiscard]] uint64_t next_due_us() const;

  // Makes all unanswered proposals due, for a new leader.
  void send_again(uint64_t now_us);

  void on_answer(const ProposeAnswer& answer, LogIndex applied, uint64_t now_us, uint64_t retry_us);
  // Called when the map has reached this version.
  void on_applied(LogIndex index);
  void give_up(uint64_t now_us);

  using Ready = std::pair<ProposalDone, ProposalResult>;

  [[nodiscard]] std::vector<Ready> take_ready() { return std::exchange(ready_, {}); }

 private:
  void settle(uint64_t request);

  std::map<uint64_t, Pending> pending_;
  std::vector<Ready> ready_;
  uint64_t last_request_ = 0;
};

// The leader's pending proposals by log index. One is lost if its index gets another term's entry.
class Requests {
 public:
  struct Request {
    NodeNumber from{0};
    uint64_t request = 0;
    Term term{0};
  };

  // Returns true if the same request is already pending.
  [[nodiscard]] bool has(NodeNumber from, uint64_t request) const;

  void add(LogIndex index, const Request& request) { by_index_.emplace(index, request); }

  // Requests that waited for an entry up to `index`; `term` is that of the entry at `index`.
  [[nodiscard]] std::vector<std::pair<LogIndex, Request>> take(LogIndex index);

  [[nodiscard]] size_t size() const { return by_index_.size(); }

  void clear() { by_index_.clear(); }

 private:
  std::multimap<LogIndex, Request> by_index_;
};

}  // namespace quoris::control

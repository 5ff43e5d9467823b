// Leadership: what the primary of a partition does in one epoch.
//
// It begins with a takeover: places of a majority come in, the highest wins, and if another node
// has it that node brings this one into line first. Then the epoch begins, requests run once
// earlier primaries can't answer any more, and replies leave when a quorum has what they tell of.
//
// Invariants: lives for one epoch in one life of the node; whatever it still holds at its end is
// answered (end()), or goes on in the next epoch if that has the same primary (inherit()). A
// request is executed at most once. Requests of one sender run in their order.
// docs/protocol.md, "Takeover", "Replies", "Moves".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/data/copy.h"
#include "cluster/data/surroundings.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

using member::LocalRun;

class Leadership {  // NOLINT(clang-analyzer-optin.performance.Padding): ordered for readers
 public:
  // `entry`: of the map, in the epoch that begins. `wait_until_us`: before that an earlier primary
  // may answer reads by its lease.
  Leadership(Surroundings& around, PartitionIndex index, Copy& copy,
             const topology::Partition& entry, uint64_t wait_until_us);

  void start();
  // `last`: this process led the epoch just before this one. What was executed there stands in the
  // copy, so that it can be answered here. Before start().
  void inherit(Leadership& last);
  // A newer epoch is known. What was executed may have been seen: it ends as uncertain.
  void end();

  [[nodiscard]] bool is_active() const { return phase_ == Phase::active; }

  // Nothing is open, and nothing is to come of time alone.
  [[nodiscard]] bool is_at_rest() const {
    return is_open() && pending_.empty() && waiting_.empty() && !entry_.is_moving() &&
           lacks_since_us_ == 0;
  }

  // Commands may run at once; else they have to wait as requests do.
  [[nodiscard]] bool is_open() const { return is_active() && !is_holding_; }

  // They may run at once, there is room for the reply, and they may succeed. `write`: the level, if
  // it changes something.
  [[nodiscard]] bool may_run(Level write) const {
    return is_open() && has_room() && (write != Level::all || can_write_all());
  }

  // Bytes of the replies that wait for a quorum, and of the changes that they wait for.
  [[nodiscard]] size_t unanswered_bytes() const { return pending_bytes_.value(); }

  // Changes that another copy has not acknowledged. Nothing: it isn't in line.
  [[nodiscard]] std::optional<uint64_t> lag_of(NodeNumber node) const;

  // Changes that another copy lacks, by what was heard of it last: in this epoch, or in earlier
  // ones that this process led. What it lacked before that is not known.
  [[nodiscard]] uint64_t lacking_at(NodeNumber node) const;

  // Another node is to lead, if its copy is in line: once nothing is open
  // Surroundings::report_drained() is called, and for a while requests wait for the next epoch.
  void hand_over(NodeNumber to);

  // Requests are served, and all copies are in line, those of newcomers too.
  [[nodiscard]] bool is_complete() const;

  // All copies are in line, and their nodes can be reached.
  [[nodiscard]] bool has_all_copies() const;

  // Returns how many other replicas count for min-replicas-to-write: they are reachable, in sync,
  // and have not owed an acknowledgement for longer than `lag_max_us`.
  [[nodiscard]] size_t good_replicas(uint64_t lag_max_us) const;

  // This copy of another node could take over at once.
  [[nodiscard]] bool has_in_line(NodeNumber node) const { return lag_of(node).has_value(); }

  // A node that had better lead: most copies hold the same values as its own, and this one others.
  [[nodiscard]] std::optional<NodeNumber> outvoted_by() const { return outvoted_by_; }

  // Where it is. REQUIRES: outvoted_by().
  [[nodiscard]] const Contents& contradicted() const { return contradictions_.at(*outvoted_by_); }

  // The highest counts that replies of this epoch have relied on. The simulator checks them.
  struct Promised {
    std::optional<uint64_t> by_quorum;
    std::optional<uint64_t> by_all;
  };

  [[nodiscard]] const Promised& promised() const { return promised_; }

  // --- messages ---------------------------------------------------------------------------------
  void on_standing(NodeNumber from, const Standing& message);
  void on_acknowledged(NodeNumber from, uint64_t count);
  // The primary's own copy has come into line behind the one that it fetched.
  void on_fetched();
  // The node's process has ended.
  void on_restart(NodeNumber node);
  // Has the copies compared with this one. Returns how many there are in line.
  size_t compare_copies();
  // Another copy holds other values than this one.
  void on_contents(NodeNumber from, const Contents& held);
  // Nodes whose copies are in line and can be reached, for comparisons.
  [[nodiscard]] std::vector<NodeNumber> followed_by() const;
  // All earlier primaries have answered, or can't act any more.
  void on_predecessors_gone();

  void on_request(NodeNumber from, const Request& request) { admit({from, request, false}); }

  // Drops a request of this node's own coordinator. Returns false if it is not waiting here.
  [[nodiscard]] bool withdraw_own(uint64_t id);

  // Of a node that owes a write: it waits and is answered like a request.
  void on_offer(NodeNumber from, const Offer& offer);

  // --- commands that run here by themselves -----------------------------------------------------
  // Behind each: its reply may leave at once. `now_us`: any time since it ran.
  [[nodiscard]] bool is_settled(const LocalRun& ran, uint64_t connection, uint64_t now_us);
  // Otherwise Surroundings::settle() follows. `content`: the command, to ask for it again if it
  // changed nothing. REQUIRES: is_settled() was the last call.
  void settle_later(const LocalRun& ran, const Ticket& ticket, std::string&& content);
  // The connection has asked something in another way. What ran before is not asked again: it would
  // stand behind that.
  void note_request(uint64_t connection);

  // --- time -------------------------------------------------------------------------------------
  void tick();
  // Answers what may be answered by now.
  void release();
  // A change was made that no request asked for (expiry).
  void send_change(uint64_t count, const std::string& batch);

  // Counts the replicas beyond a majority that are in sync and can be reached.
  [[nodiscard]] size_t spare_replicas() const;
  // The takeover waits, and a replica that has answered may have lost acknowledged writes.
  [[nodiscard]] bool is_held_by_damage() const;

 private:
  enum class Phase : uint8_t {
    gathering,  // the places of the copies
    fetching,   // from the holder of the highest
    begun,      // the epoch; earlier primaries may still answer reads
    active,
  };

  // A request that was executed.
  struct Pending {
    NodeNumber to{0};  // 0: for `ticket`
    Ticket ticket;
    uint64_t run = 0;  // of those that ran by themselves
    uint64_t id = 0;
    uint32_t attempt = 0;
    Level level = Level::quorum;
    bool is_read = false;   // it changed nothing
    uint64_t needs = 0;     // the count that a quorum has to have
    uint64_t round = 0;     // that it has to confirm; 0: none
    uint64_t since_us = 0;  // by Surroundings::working_us()
    std::string reply;      // or, for `ticket`, the content
    uint64_t traced = 0;    // Executor::take_traced()
    uint64_t watched = 0;   // Watcher::on_read()
    size_t change_bytes = 0;

    [[nodiscard]] size_t bytes() const { return reply.size() + change_bytes; }
  };

  struct Waiting {
    NodeNumber from{0};
    Request request;
    bool is_offer = false;
  };

  // The best of the copies that answered, and whether they are enough.
  struct Choice {
    NodeNumber best{0};
    Place place;
    size_t counted = 0;  // towards a majority
    size_t answered = 0;
    size_t lacking = 0;
    size_t removed = 0;  // did not answer; removed, but not given up
    size_t sure = 0;     // answered, and acknowledged nothing that the best one lacks
    size_t damaged = 0;  // answered, and may have lost what they acknowledged
  };

  // Another copy, or this node's own.
  struct Follower {
    uint64_t acknowledged = 0;  // one more than the count, so that 0 is "nothing in this epoch"
    bool is_in_line = false;
    std::optional<uint64_t> known;  // the count that was heard last, in earlier epochs too
    uint64_t owes_since_us = 0;     // more than that: since the last one, or the change behind it
  };

  void decide();
  [[nodiscard]] Choice choose(bool with_shortened) const;
  [[nodiscard]] bool can_skip_removed(const Choice& choice) const;
  void choose_the_rest(size_t lacking);
  void take(const Choice& choice);
  void fetch(NodeNumber from, const Place& place);
  void begin();
  void try_to_serve();
  void admit(const Waiting& waiting);
  void serve(const Waiting& waiting);
  void serve_waiting();
  void refuse(NodeNumber to, const Request& request, Outcome outcome = Outcome::refused);
  [[nodiscard]] bool has_room() const;
  [[nodiscard]] bool are_in_line() const;
  [[nodiscard]] bool is_here(NodeNumber node) const;
  [[nodiscard]] bool are_here(const std::vector<NodeNumber>& nodes) const;
  [[nodiscard]] bool can_write_all() const;
  [[nodiscard]] bool is_copy_given_up() const;
  void serve_held_up();
  [[nodiscard]] bool is_stuck(NodeNumber node) const;
  [[nodiscard]] bool is_good_replica(NodeNumber node, uint64_t lag_max_us) const;
  void note_owing(NodeNumber node, uint64_t count);
  void time_out_pending();
  void finish(Pending& pending, Outcome outcome);
  void give_up(Pending& pending, bool may_ask_again);
  void note_answered(const Pending& pending);
  void note_ran(Pending& pending, const LocalRun& ran) const;
  void ask_if_needed(Pending& pending);
  [[nodiscard]] bool is_overtaken(const Pending& pending) const;
  void note_done(uint64_t connection, uint64_t run);
  [[nodiscard]] bool may_answer(const Pending& pending, uint64_t now_us) const;
  [[nodiscard]] bool is_quorum(uint64_t count) const;
  [[nodiscard]] bool is_confirmed(uint64_t round) const;
  template <class Has>
  [[nodiscard]] bool is_majority(const std::vector<NodeNumber>& nodes, const Has& has) const;
  [[nodiscard]] uint64_t acknowledged_by(NodeNumber node) const;
  [[nodiscard]] uint64_t held_by_majority(const std::vector<NodeNumber>& nodes) const;
  void count_quorum();
  void follow_move();
  void hold();
  void follow_handover();

  Surroundings& around_;
  PartitionIndex index_;
  Copy& copy_;
  topology::Partition entry_;
  uint64_t wait_until_us_;
  Phase phase_ = Phase::gathering;
  std::map<NodeNumber, Standing> standings_;
  NodeNumber giver_{0};
  unsigned given_up_ = 0;  // so many times

  uint64_t first_ = 0;  // the count at which the epoch began
  uint64_t began_us_ = 0;
  std::map<NodeNumber, Follower> followers_;
  uint64_t on_quorum_ = 0;  // as in Follower: one more than the count
  std::deque<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  // Nodes of which a write at ALL waits for a copy, and what they ask behind it.
  std::set<NodeNumber> held_up_;
  bool waits_for_room_ = false;  // some of them wait for room for their replies instead
  std::deque<Pending> pending_;
  Tally pending_bytes_;
  size_t last_change_bytes_ = 0;
  bool has_progressed_ = false;  // the oldest pending request was answered since the last tick
  uint64_t progress_us_ = 0;     // no timeout of a pending request starts earlier
  uint64_t lacks_since_us_ = 0;  // a copy, for writes at ALL; 0: none
  uint64_t runs_ = 0;
  // The last run of each connection that changed something, is answered or went another way,
  // while a ticket may be asked again.
  std::map<uint64_t, uint64_t> last_done_;
  size_t tickets_ = 0;  // pending ones that may

  // Of a move: newcomers count once all of them are in line.
  bool newcomers_count_ = false;
  bool is_reported_ = false;
  // Requests wait for the primary of the next epoch, so that none is cut off by it. 0: none did
  // yet.
  uint64_t holds_until_us_ = 0;
  bool is_holding_ = false;
  bool hands_over_ = false;
  uint64_t answered_ = 0;  // the highest count that somebody was told of
  Promised promised_;

  std::map<NodeNumber, Contents> contradictions_;  // the last one of each copy
  std::optional<NodeNumber> outvoted_by_;
};

}  // namespace quoris::data

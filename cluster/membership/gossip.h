// Gossip: detects failed members and measures their clock offsets, by SWIM with Lifeguard. Pure:
// the owner passes in messages, ticks and link events, and checks next_due_us() after each call.
// The map defines the members, and only the leader marks one as down there.
//
// Unlike the paper's datagrams, a link is ordered and reliable until it breaks:
//  - The owner drops messages for a broken link, so an unsent ping counts as unanswered.
//  - A suspect is told at once, so a paused node refutes within a round trip of resuming.
//  - A broken link triggers direct and indirect probes. The suspicion is short only if the suspect
//    closed the links of all required accusers and refuses new ones, as a paused process would not.
//
// Invariants: a member is down only after a failed probe, a suspicion sent to it, and a timeout.
// Deadlines that pass while this node's own loop is paused accuse nobody (note_late).
// Limits: kMemberNumberMax members. Output beyond kOutgoingMax messages and kEventsMax events is
// dropped and counted, as are invalid messages; members() stays accurate.
// Sources: SWIM (Das, Gupta, Motivala 2002); Lifeguard (Dadgar, Phillips, Currey 2017).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/env.h"
#include "cluster/membership/clock_estimate.h"
#include "cluster/membership/dissemination.h"
#include "cluster/membership/local_health.h"
#include "cluster/membership/member_table.h"
#include "cluster/membership/messages.h"
#include "cluster/membership/moment.h"
#include "cluster/membership/options.h"
#include "cluster/membership/probe_order.h"
#include "cluster/membership/probes.h"
#include "cluster/membership/relays.h"

namespace quoris::membership {

enum class EventKind : uint8_t {
  joined,         // heard of for the first time in this life; `back` if it was down before
  suspected,      // a probe of it has failed, here or elsewhere
  refuted,        // suspected no more
  seems_down,     // suspected for too long
  back,           // from seems_down
  notes_changed,  // it says something new of itself
  accused,        // somebody suspected this node, or took it for down; it has refuted
  superseded,     // others know a later life of this node: a copied or restored data directory
};

struct Event {
  EventKind kind = EventKind::joined;
  NodeNumber member{};   // of whom
  NodeNumber told_by{};  // this node: found by a probe of its own
  BootNumber boot{};     // after the change
  Incarnation incarnation{};
};

struct Output {
  std::vector<Outgoing> messages;  // in order, per receiver too
  std::vector<Event> events;
};

enum class LinkLoss : uint8_t {
  closed,   // the other side ended it, or refused a new one
  dropped,  // ended here: a timeout, a bad frame, a fault
};

class Gossip {
 public:
  static constexpr size_t kOutgoingMax = 4096;
  static constexpr size_t kEventsMax = 4096;

  // Since the start.
  struct Figures {
    uint64_t probes = 0;
    uint64_t probes_failed = 0;
    uint64_t help_asked = 0;   // probes for which others were asked
    uint64_t accusations = 0;  // by this node
    uint64_t declared_down = 0;
    uint64_t refutations = 0;  // of what was said of this node
    uint64_t late = 0;         // times that the loop was late
    uint64_t malformed = 0;    // messages refused
    uint64_t strangers = 0;    // messages of no member
    uint64_t stale_lives = 0;  // messages of an earlier life of a member
    uint64_t dropped = 0;      // messages and events beyond the limits
  };

  // `self` has a boot number from 1. REQUIRES: rng outlives this.
  Gossip(MemberSpec self, const Options& options, Rng& rng, Moment now);

  Gossip(const Gossip&) = delete;
  Gossip& operator=(const Gossip&) = delete;

  // The members of the map, this node or not. REQUIRES: numbers from 1 to 1023, each once.
  void set_members(std::span<const MemberSpec> members, Moment now);

  // What others shall know of this node; the same again is no news.
  void set_notes(const Notes& notes);

  // Told with each ping and its answer. No news: it is never passed on.
  void set_load(const Load& load) { members_.self().load = load; }

  // --- what happens ---------------------------------------------------------------------------
  // Does what is due.
  void tick(Moment now);

  void step(NodeNumber from, const Message& message, Moment now);

  void on_link_made(NodeNumber member, Moment now);
  void on_link_lost(NodeNumber member, LinkLoss loss, Moment now);

  // The owner's loop stood still for `late_us`: this call comes before the tick() and step()s that
  // had to wait. All deadlines move, as if the clock had stood still too.
  void note_late(uint64_t late_us, Moment now);

  // Probes the reachable members whose clock has no sample that was requested since `since_us`.
  void sample_clocks(uint64_t since_us, Moment now);

  [[nodiscard]] Output take_output();

  // When tick() is to be called next, at the latest (monotonic).
  [[nodiscard]] uint64_t next_due_us() const;

  // --- what is known --------------------------------------------------------------------------
  // In the order of their numbers, this node among them.
  [[nodiscard]] std::span<const Member> members() const { return members_.all(); }

  // Null for a number that is no member.
  [[nodiscard]] const Member* find(NodeNumber member) const { return members_.find(member); }

  // The clock of another member; nothing without a recent sample.
  [[nodiscard]] std::optional<ClockEstimate::Reading> clock(NodeNumber member, Moment now) const;

  // The clocks of the other members that are not down.
  [[nodiscard]] std::vector<PeerClocks> clocks(Moment now) const;

  [[nodiscard]] const Figures& figures() const { return figures_; }

  // 0: well.
  [[nodiscard]] uint32_t local_health() const { return health_.score(); }

  // Members of whom there is news to tell.
  [[nodiscard]] size_t news() const { return dissemination_.size(); }

 private:
  // --- messages (gossip.cc)
  void answer_unlisted(NodeNumber from, const Message& message);
  void on_message(Member& from, const Ping& ping);
  void on_message(Member& from, const Ack& ack);
  void on_message(Member& from, const PingRequest& request);
  void on_message(Member& from, const RelayedAck& ack);
  void on_message(Member& from, const Nack& nack);
  void on_message(Member& from, const Rumors& rumors);
  [[nodiscard]] Ping ping(uint64_t sequence, NodeNumber to);
  void send(NodeNumber to, Message message);
  [[nodiscard]] Piggyback piggyback(NodeNumber to);
  [[nodiscard]] Piggyback answer_to(NodeNumber from);
  void tell(NodeNumber to);
  void emit(EventKind kind, const Member& member, NodeNumber told_by);

  // --- probes (gossip_probes.cc)
  [[nodiscard]] bool is_only_coming(const Member& member) const;
  void begin_due_probes();
  void begin_probe(Member& target);
  void probe_on_hint(Member& target);
  void ask_others(Probe& probe);
  void on_probe_failed(const Probe& probe);
  void accuse(Member& member);
  void tell_rumors_when_due();
  template <class Wanted>
  [[nodiscard]] std::vector<NodeNumber> pick(size_t count, Wanted wanted);

  // --- opinions (gossip_opinions.cc)
  void hear(Member& from, const Piggyback& piggyback);
  void inform_new_peer();
  void hear_belief(NodeNumber from, const Belief& belief);
  void hear_opinion(NodeNumber from, const Opinion& opinion);
  void hear_of_self(NodeNumber from, Standing said);
  void hear_notes(NodeNumber from, const MemberNotes& said);
  void adopt(Member& member, Standing standing, std::span<const Accuser> accusers,
             NodeNumber told_by);

  const Options options_;
  Rng& rng_;
  Moment now_;
  MemberTable members_;
  Dissemination dissemination_;
  LocalHealth health_;
  ProbeOrder order_;
  ProbeOrder down_order_;
  Probes probes_;
  Relays relays_;
  Figures figures_;
  Output output_;

  uint64_t sequence_;  // of the last ping or request
  uint64_t next_probe_us_;
  uint64_t next_down_probe_us_;
  uint64_t next_rumors_us_;
  BootNumber superseded_by_{};

  // Used while a message is handled.
  std::vector<NodeNumber> corrections_;  // of whom its sender knows less than we
  bool owes_answer_ = false;             // it is to hear of us, by an ack or else by rumors
  bool owes_notes_ = false;

  std::vector<NodeNumber> candidates_;  // scratch
};

}  // namespace quoris::membership

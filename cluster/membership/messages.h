// What members say to each other about who is there.
//
// Every message carries a Piggyback: what the sender claims of itself, what it believes of the
// receiver (Lifeguard's buddy system), and news about others, bounded in bytes. So there are no
// messages of a join or a failure, only opinions that travel with what is sent anyway.
// The channel derives encoding and decoding from kFields. What comes from a peer is checked by
// Gossip::step before it is used: enum values, sizes, known members.
// Sources: SWIM (Das, Gupta, Motivala 2002) 3.1 ping, ping-req, ack; 4.1 piggyback; 4.2
// incarnations. Lifeguard (Dadgar, Phillips, Currey 2017) IV-A nack, IV-C buddy system.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::membership {

// Limits on what a peer may send; a message beyond one of them is refused as a whole.
inline constexpr size_t kOpinionsPerMessageMax = 128;
inline constexpr size_t kNotesPerMessageMax = 32;
inline constexpr size_t kAccusersMax = 4;  // Lifeguard's K of 3 confirmations, and who began

// Counters of a life beyond this are nobody's honest count: taken over, they could not be raised.
inline constexpr uint64_t kCountMax = uint64_t{1} << 62;

enum class Health : uint8_t { alive, suspect, down };

// A member that has found out by a probe of its own that another one does not answer.
struct Accuser {
  NodeNumber member{};
  // Its link to the accused was ended by the other side, and no new one could be made: a process
  // that merely stalls keeps its links. A hint that shortens the suspicion, never a proof.
  bool link_closed = false;

  static constexpr FieldList<&Accuser::member, &Accuser::link_closed> kFields{};

  bool operator==(const Accuser&) const = default;
};

// "This life of this member is in such health", as somebody found and others pass on.
struct Opinion {
  NodeNumber member{};
  BootNumber boot{};
  Incarnation incarnation{};  // only the member itself raises it
  Health health = Health::alive;
  std::vector<Accuser> accusers;  // of a suspicion

  static constexpr FieldList<&Opinion::member, &Opinion::boot, &Opinion::incarnation,
                             &Opinion::health, &Opinion::accusers>
      kFields{};
};

// The state of the partitions that a member leads (member::MemberDetails explains the fields).
struct Redundancy {
  std::optional<uint32_t> spare{};
  bool is_damaged = false;
  bool is_interrupted = false;
};

// What others want to know of a member, published by itself. Gossip carries it and does not look
// into it.
struct Notes {
  static constexpr uint32_t kDiskFailing = 1U << 0;
  static constexpr uint32_t kLeaving = 1U << 1;
  static constexpr uint32_t kClockKnown = 1U << 2;  // clock_offset_us says something
  // Where the cluster shares data. Neither of the two: it has begun to load a moment ago.
  static constexpr uint32_t kLoading = 1U << 3;  // and will for longer
  static constexpr uint32_t kHasLoaded = 1U << 4;
  // The member gives away the partitions that it leads, and is to get none: it stops, or its disk
  // fails.
  static constexpr uint32_t kDeclinesPartitions = 1U << 5;
  // The member must not be removed yet: it departs and has writes that others' partitions lack, or
  // clients; or it doesn't know that it departs.
  static constexpr uint32_t kHasHints = 1U << 6;
  static constexpr uint32_t kIndexStateShift = 7;  // a topology::IndexState
  static constexpr uint32_t kIndexState = 3U << kIndexStateShift;
  static constexpr uint32_t kEvicts = 1U << 9;  // it may evict any key to make room
  // Bit 10 is reserved: releases up to 0.7.0 mark a member that sets it as STALE.
  static constexpr uint32_t kDraining = 1U << 11;  // it still serves, but is about to stop
  // Redundancy: `spare` plus one (0: not known), and `is_damaged`.
  static constexpr uint32_t kSpare = 0x7000;
  static constexpr uint32_t kDamaged = 0x8000;
  // Partitions that it leads and of which not all copies are in line, and one more; 0: not known.
  static constexpr uint32_t kBehind = 0x7FFF'0000;
  static constexpr uint32_t kInterrupted = 1U << 31;  // Redundancy::is_interrupted

  uint64_t map_version = 0;     // of the cluster map that it has applied
  int64_t clock_offset_us = 0;  // ClusterTime::error_us()
  uint32_t flags = 0;           // kDiskFailing ...
  uint64_t keys = 0;            // that it holds, not long ago

  static constexpr FieldList<&Notes::map_version, &Notes::clock_offset_us, &Notes::flags,
                             &Notes::keys>
      kFields{};

  [[nodiscard]] std::optional<uint32_t> behind() const {
    const uint32_t count = (flags & kBehind) >> 16U;
    return count == 0 ? std::nullopt : std::optional(count - 1);
  }

  void set_behind(std::optional<uint32_t> partitions) {
    flags = (flags & ~kBehind) | (partitions ? (*partitions + 1) << 16U : 0);
  }

  [[nodiscard]] Redundancy redundancy() const {
    const uint32_t count = (flags & kSpare) >> 12U;
    return {.spare = count == 0 ? std::nullopt : std::optional(count - 1),
            .is_damaged = (flags & kDamaged) != 0,
            .is_interrupted = (flags & kInterrupted) != 0};
  }

  void set_redundancy(const Redundancy& redundancy) {
    flags &= ~(kSpare | kDamaged | kInterrupted);
    if (redundancy.spare) flags |= ((*redundancy.spare + 1) << 12U) & kSpare;
    if (redundancy.is_damaged) flags |= kDamaged;
    if (redundancy.is_interrupted) flags |= kInterrupted;
  }

  bool operator==(const Notes&) const = default;
};

struct MemberNotes {
  NodeNumber member{};
  BootNumber boot{};
  uint64_t version = 0;  // counts the changes within a life
  Notes notes;

  static constexpr FieldList<&MemberNotes::member, &MemberNotes::boot, &MemberNotes::version,
                             &MemberNotes::notes>
      kFields{};
};

// What the sender says of itself, first hand.
struct Claim {
  BootNumber boot{};
  Incarnation incarnation{};
  uint64_t notes_version = 0;

  static constexpr FieldList<&Claim::boot, &Claim::incarnation, &Claim::notes_version> kFields{};
};

// What the sender believes of the receiver. All zero: it does not know it (its map is older).
struct Belief {
  BootNumber boot{};
  Incarnation incarnation{};
  Health health = Health::alive;
  uint64_t notes_version = 0;  // which notes of the receiver it has

  static constexpr FieldList<&Belief::boot, &Belief::incarnation, &Belief::health,
                             &Belief::notes_version>
      kFields{};
};

struct Piggyback {
  Claim mine;
  Belief yours;
  std::vector<Opinion> opinions;
  std::vector<MemberNotes> notes;

  static constexpr FieldList<&Piggyback::mine, &Piggyback::yours, &Piggyback::opinions,
                             &Piggyback::notes>
      kFields{};
};

// How much its sender has to do, for people who look. Gossip carries it and does not look into it.
struct Load {
  uint64_t memory = 0;     // bytes in use
  uint64_t maxmemory = 0;  // the limit of the data; 0: none
  uint64_t ops_per_s = 0;  // commands, and more: see member/gossiped_load.h

  bool operator==(const Load&) const = default;
  static constexpr FieldList<&Load::memory, &Load::maxmemory, &Load::ops_per_s> kFields{};
};

struct Ping {
  uint64_t sequence = 0;
  Piggyback piggyback;
  std::optional<Load> load{};

  static constexpr FieldList<&Ping::sequence, &Ping::piggyback, &Ping::load> kFields{};
};

struct Ack {
  uint64_t sequence = 0;  // the ping's
  int64_t wall_us = 0;    // the sender's wall clock when it answered
  Piggyback piggyback;
  std::optional<Load> load{};  // as in Ping
  // The sender's cluster time when it answered. Nothing: it is unknown.
  std::optional<int64_t> cluster_us{};

  static constexpr FieldList<&Ack::sequence, &Ack::wall_us, &Ack::piggyback, &Ack::load,
                             &Ack::cluster_us>
      kFields{};
};

// Asks the receiver to ping `target`; answered by RelayedAck, or Nack when that takes too long.
struct PingRequest {
  uint64_t sequence = 0;
  NodeNumber target{};
  Piggyback piggyback;

  static constexpr FieldList<&PingRequest::sequence, &PingRequest::target, &PingRequest::piggyback>
      kFields{};
};

// The target of a PingRequest has answered.
struct RelayedAck {
  uint64_t sequence = 0;  // the request's
  Piggyback piggyback;

  static constexpr FieldList<&RelayedAck::sequence, &RelayedAck::piggyback> kFields{};
};

// The target has not answered yet, but the helper is well, and so is the way to it.
struct Nack {
  uint64_t sequence = 0;  // the request's
  Piggyback piggyback;

  static constexpr FieldList<&Nack::sequence, &Nack::piggyback> kFields{};
};

// News that would not wait for the next ping.
struct Rumors {
  Piggyback piggyback;

  static constexpr FieldList<&Rumors::piggyback> kFields{};
};

using Message = std::variant<Ping, Ack, PingRequest, RelayedAck, Nack, Rumors>;

struct Outgoing {
  NodeNumber to{};
  Message message;
};

}  // namespace quoris::membership

// The messages of the control link: the rows of gossip, Raft and control in one table, and
// control's own structs.
//
// Ordinals are append-only and never reused (message_table.h). What peers say is checked by whoever
// takes it: here by is_valid(), sizes by the channel's frame limit.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/bus/message_table.h"
#include "cluster/membership/messages.h"
#include "cluster/raft/messages.h"
#include "cluster/topology/map_change.h"

namespace quoris::control {

// A node without a number asks to be let in. Answered by JoinAnswer over the same link.
struct JoinRequest {
  topology::Newcomer newcomer;     // host empty: as the receiver sees it
  std::string reached_host;        // the receiver's host as the newcomer knows it
  uint8_t replication_factor = 0;  // of earlier programs: 0, or it has to be the cluster's
  uint16_t partitions = 0;         // 0: not said; else it has to be the cluster's

  static constexpr FieldList<&JoinRequest::newcomer, &JoinRequest::reached_host,
                             &JoinRequest::replication_factor, &JoinRequest::partitions>
      kFields{};
};

// number 0: not let in; `is_final`: asking again is of no use before somebody changes something.
//
// A map that no frame takes comes in pieces instead, each with number 0, of which the last is
// final. They arrive in order and behind one another. A program that doesn't put them together
// reads `error` in them.
struct JoinAnswer {
  NodeNumber number{0};
  std::string error{};  // for people
  bool is_final = false;
  std::string map{};  // topology::encode_map(), or a piece of that; the newcomer is in it

  static constexpr FieldList<&JoinAnswer::number, &JoinAnswer::error, &JoinAnswer::is_final,
                             &JoinAnswer::map>
      kFields{};
};

// A change of the map that the sender asks the leader to propose. The same request may come again
// while no answer has arrived; all changes bear being proposed twice (map_change.h).
struct Propose {
  uint64_t request = 0;
  std::string change;  // topology::encode_change()

  static constexpr FieldList<&Propose::request, &Propose::change> kFields{};
};

// What became of it: `index` is where it was applied. Not taken (it is no leader, or can't now):
// index 0, to be asked again, elsewhere perhaps.
struct ProposeAnswer {
  uint64_t request = 0;
  LogIndex index{0};
  bool is_refused = false;  // by the map
  uint8_t why = 0;          // topology::Refusal
  std::string message{};
  NodeNumber number{0};

  static constexpr FieldList<&ProposeAnswer::request, &ProposeAnswer::index,
                             &ProposeAnswer::is_refused, &ProposeAnswer::why,
                             &ProposeAnswer::message, &ProposeAnswer::number>
      kFields{};
};

// A member asks the leader for a lease, for the life that `boot` says.
struct LeaseRequest {
  uint64_t sequence = 0;
  BootNumber boot{0};

  static constexpr FieldList<&LeaseRequest::sequence, &LeaseRequest::boot> kFields{};
};

// A lease for `duration_us` from the sending of the request on; 0: none. It counts once the holder
// has applied the map of `map_version`.
struct LeaseGrant {
  uint64_t sequence = 0;
  Term term{0};
  uint64_t duration_us = 0;
  LogIndex map_version{0};

  static constexpr FieldList<&LeaseGrant::sequence, &LeaseGrant::term, &LeaseGrant::duration_us,
                             &LeaseGrant::map_version>
      kFields{};
};

// A node without a cluster asks a seed whether it has one (seed_bootstrap.h). Since version 11.
struct SeedQuery {
  bool wants_promise = false;  // the sender is about to bootstrap

  static constexpr FieldList<&SeedQuery::wants_promise> kFields{};
};

// The other fields are empty if `has_cluster` is set.
struct SeedAnswer {
  bool has_cluster = false;
  std::string seeds{};        // the sender's seed list, sorted
  std::string promised_to{};  // the identity of the only node whose bootstrap the sender supports
  std::string caller{};       // a member of a cluster that expects another node at this address

  static constexpr FieldList<&SeedAnswer::has_cluster, &SeedAnswer::seeds, &SeedAnswer::promised_to,
                             &SeedAnswer::caller>
      kFields{};
};

using ControlMessages = bus::MessageTable<
    // membership
    bus::Row<"PING", 10, bus::LinkKind::control, membership::Ping>,
    bus::Row<"ACK", 11, bus::LinkKind::control, membership::Ack>,
    bus::Row<"PING-REQUEST", 12, bus::LinkKind::control, membership::PingRequest>,
    bus::Row<"RELAYED-ACK", 13, bus::LinkKind::control, membership::RelayedAck>,
    bus::Row<"NACK", 14, bus::LinkKind::control, membership::Nack>,
    bus::Row<"RUMORS", 15, bus::LinkKind::control, membership::Rumors>,
    // raft
    bus::Row<"VOTE", 20, bus::LinkKind::control, raft::VoteRequest>,
    bus::Row<"VOTE-REPLY", 21, bus::LinkKind::control, raft::VoteReply>,
    bus::Row<"APPEND", 22, bus::LinkKind::control, raft::Append>,
    bus::Row<"APPEND-REPLY", 23, bus::LinkKind::control, raft::AppendReply>,
    bus::Row<"RAFT-HEARTBEAT", 24, bus::LinkKind::control, raft::Heartbeat>,
    bus::Row<"RAFT-HEARTBEAT-REPLY", 25, bus::LinkKind::control, raft::HeartbeatReply>,
    bus::Row<"SNAPSHOT", 26, bus::LinkKind::control, raft::SnapshotChunk>,
    bus::Row<"SNAPSHOT-REPLY", 27, bus::LinkKind::control, raft::SnapshotReply>,
    bus::Row<"TIMEOUT-NOW", 28, bus::LinkKind::control, raft::TimeoutNow>,
    // control
    bus::Row<"JOIN", 40, bus::LinkKind::control, JoinRequest>,
    bus::Row<"JOIN-ANSWER", 41, bus::LinkKind::control, JoinAnswer>,
    bus::Row<"PROPOSE", 42, bus::LinkKind::control, Propose>,
    bus::Row<"PROPOSE-ANSWER", 43, bus::LinkKind::control, ProposeAnswer>,
    bus::Row<"LEASE", 44, bus::LinkKind::control, LeaseRequest>,
    bus::Row<"LEASE-GRANT", 45, bus::LinkKind::control, LeaseGrant>,
    bus::Row<"SEED-QUERY", 46, bus::LinkKind::control, SeedQuery>,
    bus::Row<"SEED-ANSWER", 47, bus::LinkKind::control, SeedAnswer>>;

}  // namespace quoris::control

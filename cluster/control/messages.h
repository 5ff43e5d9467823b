// The messages of the control link: one table for gossip, Raft and the control plane's own.
//
// Ordinals are append-only and never reused (message_table.h). Receivers validate all fields.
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

// A node without a number asks to join. JoinAnswer comes over the same link.
struct JoinRequest {
  topology::Newcomer newcomer;     // the receiver fills in an empty host
  std::string reached_host;        // the address at which the sender reached the receiver
  uint8_t replication_factor = 0;  // 0 or the cluster's value
  uint16_t partitions = 0;         // 0 or the cluster's value

  static constexpr FieldList<&JoinRequest::newcomer, &JoinRequest::reached_host,
                             &JoinRequest::replication_factor, &JoinRequest::partitions>
      kFields{};
};

// Number 0 is a refusal. `is_final` means that a retry will fail until an operator acts.
//
// A map that exceeds a frame is sent in consecutive pieces with number 0, and the last is final.
struct JoinAnswer {
  NodeNumber number{0};
  std::string error{};  // for the log
  bool is_final = false;
  std::string map{};  // the encoded map with the new member, or a piece of it

  static constexpr FieldList<&JoinAnswer::number, &JoinAnswer::error, &JoinAnswer::is_final,
                             &JoinAnswer::map>
      kFields{};
};

// Asks the leader to propose a change. It may be resent: all changes are idempotent (map_change.h).
struct Propose {
  uint64_t request = 0;
  std::string change;  // topology::encode_change()

  static constexpr FieldList<&Propose::request, &Propose::change> kFields{};
};

// `index` is the applied entry, or 0 if the receiver cannot propose now and the sender must retry.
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

// Asks the leader for a lease for the process that `boot` names.
struct LeaseRequest {
  uint64_t sequence = 0;
  BootNumber boot{0};

  static constexpr FieldList<&LeaseRequest::sequence, &LeaseRequest::boot> kFields{};
};

// Grants a lease for `duration_us` from when the request was sent; 0 denies it. The lease is valid
// once the holder has applied `map_version`.
struct LeaseGrant {
  uint64_t sequence = 0;
  Term term{0};
  uint64_t duration_us = 0;
  LogIndex map_version{0};

  static constexpr FieldList<&LeaseGrant::sequence, &LeaseGrant::term, &LeaseGrant::duration_us,
                             &LeaseGrant::map_version>
      kFields{};
};

// A node without a cluster asks a seed whether it has one (seed_bootstrap.h).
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

// A node in quarantine asks whether it may give up its files.
struct RejoinQuery {
  uint64_t round = 0;
  NodeNumber number{0};
  std::string name{};
  BootNumber boot{0};
  std::string expected_identity{};  // by the members that call the node's address

  static constexpr FieldList<&RejoinQuery::round, &RejoinQuery::number, &RejoinQuery::name,
                             &RejoinQuery::boot, &RejoinQuery::expected_identity>
      kFields{};
};

struct RejoinAnswer {
  struct Witness {
    NodeNumber number{0};
    std::string host{};
    uint16_t port = 0;

    static constexpr FieldList<&Witness::number, &Witness::host, &Witness::port> kFields{};
  };

  uint64_t round = 0;
  LogIndex map_version{0};
  std::string obstacle{};            // empty: the sender agrees
  std::vector<Witness> witnesses{};  // the members that have to agree

  static constexpr FieldList<&RejoinAnswer::round, &RejoinAnswer::map_version,
                             &RejoinAnswer::obstacle, &RejoinAnswer::witnesses>
      kFields{};
};

// The sender's last committed Raft entry (identity/roll_call.h).
struct RollCallMessage {
  LogIndex index{0};
  Term term{0};
  bool wants_answer = false;

  static constexpr FieldList<&RollCallMessage::index, &RollCallMessage::term,
                             &RollCallMessage::wants_answer>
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
    bus::Row<"SEED-ANSWER", 47, bus::LinkKind::control, SeedAnswer>,
    bus::Row<"REJOIN-QUERY", 48, bus::LinkKind::control, RejoinQuery>,
    bus::Row<"REJOIN-ANSWER", 49, bus::LinkKind::control, RejoinAnswer>,
    bus::Row<"ROLL-CALL", 50, bus::LinkKind::control, RollCallMessage>>;

}  // namespace quoris::control

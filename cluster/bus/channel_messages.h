// The channel's own messages: how a link begins and how it is kept alive.
//
//   who began             who was called
//   HELLO       ------->
//               <-------  CHALLENGE     (or REFUSED, unproven)
//   PROOF       ------->                (or REFUSED, proven)
//               <-------  WELCOME       (or REFUSED, proven)
//   HEARTBEAT   ------->
//               <-------  HEARTBEAT-ACK
//
// Layouts are persistent across versions: the first three fields of HELLO and CHALLENGE and all of
// REFUSED never change, so that nodes of versions that don't get along can say so.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "base/transport.h"
#include "cluster/bus/message_table.h"

namespace quoris::bus {

// The first field of HELLO, which tells a peer from a client that says HELLO 3.
inline constexpr std::string_view kHelloMark = "quoris";

struct ProtocolVersions {
  uint16_t min = 1;
  uint16_t max = 1;
};

// What this build speaks. A new field or message raises max; min is the previous release's max.
inline constexpr ProtocolVersions kProtocolVersions{.min = 14, .max = 15};

// Returns the supported release whose newest protocol version this is (topology/features.h).
// REQUIRES: kProtocolVersions.min <= version <= kProtocolVersions.max.
[[nodiscard]] constexpr std::string_view release_of_version(uint16_t version) {
  constexpr auto kReleases = std::to_array<std::string_view>({"0.7.0", "0.8.0"});
  static_assert(kProtocolVersions.min + kReleases.size() - 1 == kProtocolVersions.max);
  return kReleases.at(size_t{version} - kProtocolVersions.min);
}

inline constexpr size_t kIdentityDigits = 40;
inline constexpr size_t kNonceBytes = 32;
inline constexpr uint16_t kNodeNumberMax = (1U << kNodeNumberBits) - 1;
// Longest cluster name, cluster id, node id, host.
inline constexpr size_t kNameMax = 255;
inline constexpr size_t kRefusalTextMax = 512;
// How many start tokens a directory keeps. A copy that has started more often is not recognized.
inline constexpr size_t kStartTokensMax = 32;

struct Address {
  std::string host;  // empty: unknown
  uint16_t port = 0;

  bool operator==(const Address&) const = default;
  static constexpr FieldList<&Address::host, &Address::port> kFields{};
};

// What a node says of itself.
struct NodeFacts {
  std::string identity;     // 40 hexadecimal digits, stands with the data
  NodeNumber number{0};     // 0: not let in yet
  BootNumber boot{0};       // the life of its process that says this
  std::string name;         // --node-id, for people; may be empty
  int64_t wall_us = 0;      // its wall clock when it said so
  Address client_address;   // where it serves clients
  Address cluster_address;  // where it can be called
  // See topology/starts.h. Sent at the end of HELLO and CHALLENGE.
  std::vector<uint64_t> tokens{};

  // Identifies the process; 0 if its directory has recorded no start.
  [[nodiscard]] uint64_t token() const { return tokens.empty() ? 0 : tokens.back(); }

  bool operator==(const NodeFacts&) const = default;
  static constexpr FieldList<&NodeFacts::identity, &NodeFacts::number, &NodeFacts::boot,
                             &NodeFacts::name, &NodeFacts::wall_us, &NodeFacts::client_address,
                             &NodeFacts::cluster_address>
      kFields{};
};

struct Hello {
  std::string mark{kHelloMark};
  uint16_t version_min = 0;
  uint16_t version_max = 0;
  std::string cluster;     // its name
  std::string cluster_id;  // empty: not known yet
  LinkKind link = LinkKind::control;
  bool has_secret = false;
  std::string nonce;
  NodeFacts node;
  std::vector<uint64_t> tokens{};

  static constexpr FieldList<&Hello::mark, &Hello::version_min, &Hello::version_max,
                             &Hello::cluster, &Hello::cluster_id, &Hello::link, &Hello::has_secret,
                             &Hello::nonce, &Hello::node, &Hello::tokens>
      kFields{};
};

struct Challenge {
  std::string mark{kHelloMark};
  uint16_t version_min = 0;
  uint16_t version_max = 0;
  std::string cluster;
  std::string cluster_id;
  std::string nonce;
  NodeFacts node;
  std::vector<uint64_t> tokens{};

  static constexpr FieldList<&Challenge::mark, &Challenge::version_min, &Challenge::version_max,
                             &Challenge::cluster, &Challenge::cluster_id, &Challenge::nonce,
                             &Challenge::node, &Challenge::tokens>
      kFields{};
};

// Empty proofs where no secret is configured.
struct Proof {
  std::string proof;
  static constexpr FieldList<&Proof::proof> kFields{};
};

struct Welcome {
  std::string proof;
  static constexpr FieldList<&Welcome::proof> kFields{};
};

// Why a node doesn't talk to another. Ordinals are on the wire: append only.
enum class Refusal : uint8_t {
  unspecified,
  other_cluster,   // another cluster's name
  other_version,   // no protocol version in common
  secret,          // one of the two has none, or another one
  other_identity,  // who answers at this address is not who the cluster knows there
  itself,          // the address is the caller's own
  malformed,
  // What the owner may find:
  clock,        // its clock is too far off
  name_taken,   // the holder of its node id is up
  removed,      // it was removed from the cluster
  other_data,   // its data are of another cluster
  not_ready,    // try again later
  outdated,     // its directory lacks the member's last start
  forgotten,    // the cluster removed it without an operator, so it may rejoin
  name_in_use,  // the holder of its node id is connected
  recovered,    // its cluster has been recovered under a new id
};

[[nodiscard]] std::string_view name_of(Refusal refusal);

struct Refused {
  uint8_t reason = 0;  // a Refusal; later versions may know more of them
  std::string text;    // for people
  std::string proof;   // empty: the refusing side has not seen a proof either
  static constexpr FieldList<&Refused::reason, &Refused::text, &Refused::proof> kFields{};
};

struct Heartbeat {
  uint64_t sent_ns = 0;  // on the sender's monotonic clock
  static constexpr FieldList<&Heartbeat::sent_ns> kFields{};
};

struct HeartbeatAck {
  uint64_t sent_ns = 0;  // as it came
  int64_t wall_us = 0;   // the answering node's clock
  static constexpr FieldList<&HeartbeatAck::sent_ns, &HeartbeatAck::wall_us> kFields{};
};

// HELLO says for which link it is, and heartbeats run on every link: their rows' link is not
// looked at. Ordinals below 10 are the channel's.
using ChannelMessages = MessageTable<
    Row<"HELLO", 1, LinkKind::control, Hello>, Row<"CHALLENGE", 2, LinkKind::control, Challenge>,
    Row<"PROOF", 3, LinkKind::control, Proof>, Row<"WELCOME", 4, LinkKind::control, Welcome>,
    Row<"REFUSED", 5, LinkKind::control, Refused>,
    Row<"HEARTBEAT", 6, LinkKind::control, Heartbeat>,
    Row<"HEARTBEAT-ACK", 7, LinkKind::control, HeartbeatAck>>;

}  // namespace quoris::bus

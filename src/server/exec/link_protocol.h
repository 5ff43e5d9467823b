// What the node that holds a cluster's REPLICAOF link and the primaries tell each other, so that
// each command of the source takes effect once, in order, and only while that link is current.
//
// These are sent between nodes: append only. Pure.
// Source: docs/internals/following.md, "Following a source".
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "store/link_marker.h"

namespace quoris::server {

using store::FullCopyId;
using store::LinkCheckpoint;
using store::LinkMarker;
using store::LinkPosition;

// Travels with each request of the link.
struct LinkStamp {
  uint64_t generation = 0;
  LinkPosition previous{};  // of the request that has to run before this one in the partition
  LinkMarker marker{};      // of the partition after the request

  static constexpr FieldList<&LinkStamp::generation, &LinkStamp::previous, &LinkStamp::marker>
      kFields{};
};

struct LinkAnswer {
  enum class Verdict : uint8_t {
    ran = 1,
    duplicate = 2,  // it ran earlier
    gap = 3,        // the previous request has not run
    fenced = 4,     // the map names another link, or none
    // Only for transactions:
    partial = 5,  // some of its commands have run one by one
    failed = 6,   // the sequencer can't run it; the reply is the error's text
  };

  Verdict verdict = Verdict::fenced;
  LinkMarker marker{};  // of the partition now
  std::string reply{};  // of a request that ran

  static constexpr FieldList<&LinkAnswer::verdict, &LinkAnswer::marker, &LinkAnswer::reply>
      kFields{};
};

// What a primary tells the sequencer when it grants locks.
struct LinkState {
  uint64_t generation = 0;  // of the link that its map names
  LinkMarker marker{};

  static constexpr FieldList<&LinkState::generation, &LinkState::marker> kFields{};
};

// Travels with a request of the link to the sequencer. The request is in the chain of each
// partition that it uses.
struct LinkTransactionStamp {
  struct Chain {
    PartitionIndex partition{0};
    LinkPosition previous{};  // as in LinkStamp

    static constexpr FieldList<&Chain::partition, &Chain::previous> kFields{};
  };

  uint64_t generation = 0;
  LinkPosition first{};     // none of its commands has a lower position when they run one by one
  LinkPosition position{};  // of the partitions after the request
  std::vector<Chain> chains{};

  static constexpr FieldList<&LinkTransactionStamp::generation, &LinkTransactionStamp::first,
                             &LinkTransactionStamp::position, &LinkTransactionStamp::chains>
      kFields{};
};

struct LinkTransactionAnswer {
  LinkAnswer::Verdict verdict = LinkAnswer::Verdict::fenced;
  std::vector<LinkPosition> positions{};  // of each chain's partition now; none if fenced or failed
  std::string reply{};

  static constexpr FieldList<&LinkTransactionAnswer::verdict, &LinkTransactionAnswer::positions,
                             &LinkTransactionAnswer::reply>
      kFields{};
};

}  // namespace quoris::server

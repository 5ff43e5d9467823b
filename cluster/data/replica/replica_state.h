// ReplicaState: a replica's position in its partition's stream of changes, and its completeness.
//
// A replica holds a prefix of the primaries' changes, so two replicas at the same position have the
// same values. Positions compare by `synced` first, because a deposed primary may have made further
// changes alone.
// Pure. docs/internals/protocol.md, "Terms".
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/member/contract/stats.h"

namespace quoris::data {

using member::Position;

// A position above all others. Used as the `claim` of a replica that doesn't know how much it has
// acknowledged.
inline constexpr Position kMaxPosition{.synced = Epoch{std::numeric_limits<uint64_t>::max()},
                                       .count = std::numeric_limits<uint64_t>::max()};

// Whether a replica has all data of its position. The values are stored and sent: never renumber.
enum class Completeness : uint8_t {
  complete = 1,
  truncated = 2,  // the latest changes may be lost, after a power cut or log damage
  partial = 3,    // the data matches no position: it is new, or half resynced
};

struct PastEpoch {
  Epoch epoch{0};
  uint64_t end = 0;  // the replica's change count when that epoch ended

  bool operator==(const PastEpoch&) const = default;
  static constexpr FieldList<&PastEpoch::epoch, &PastEpoch::end> kFields{};
};

// A replica's metadata. It is written to the log, in order with the data.
struct ReplicaState {
  // So many past epochs are always kept.
  static constexpr size_t kRecentEpochs = 16;
  // Older ones are kept while a replica is away, which compares its commit position with them when
  // it returns. At this limit the middle one goes, because that replica needs one of the oldest.
  static constexpr size_t kPastMax = 1'024;

  Position position;
  Completeness completeness = Completeness::partial;
  // For an incomplete replica: the highest position that it may have acknowledged. For a complete
  // one: unset, or the position at which it began to answer writes at ONE as the epoch's primary.
  Position claim;
  std::vector<PastEpoch> past;  // oldest first

  [[nodiscard]] bool is_complete() const { return completeness == Completeness::complete; }

  // Returns true if this replica's history includes `position`.
  [[nodiscard]] bool passed(const Position& position) const;

  // Moves the replica into the stream of `epoch`. Does nothing if it is there already.
  void enter(Epoch epoch);

  // Drops the past epochs before `epoch`, except for the recent ones.
  void forget_before(Epoch epoch);

  // Returns a copy with only the recent epochs.
  [[nodiscard]] ReplicaState abridged() const;

  // Marks the replica as truncated or partial: it may lack changes acknowledged up to `claimed`.
  void lose(Completeness to, const Position& claimed);

  // Marks the replica as complete: it has all changes up to its position.
  void repair();

  bool operator==(const ReplicaState&) const = default;
  static constexpr FieldList<&ReplicaState::position, &ReplicaState::completeness,
                             &ReplicaState::claim, &ReplicaState::past>
      kFields{};
};

// Validates a state that came from a peer or from disk.
[[nodiscard]] bool is_valid(const ReplicaState& state);

}  // namespace quoris::data

// Position: what a copy of a partition has, in two numbers; and ReplicaState, which keeps it.
//
// A copy is a prefix of what primaries did, so of two copies at the same place both have the same
// values. Places are compared by `synced` first: a deposed primary may have counted on alone.
// Pure. docs/protocol.md, "Words".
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

// Above every place: what a copy may have acknowledged that can't tell.
inline constexpr Position kMaxPosition{.synced = Epoch{std::numeric_limits<uint64_t>::max()},
                                       .count = std::numeric_limits<uint64_t>::max()};

// Ordinals are persisted and sent: append only.
enum class Completeness : uint8_t {
  complete = 1,
  truncated = 2,  // a prefix whose end may be lost: a power cut, damage of the log
  partial = 3,    // nothing yet, or the middle of a walk: no prefix of anything
};

struct PastEpoch {
  Epoch epoch{0};
  uint64_t end = 0;  // the count at which it ended for this copy

  bool operator==(const PastEpoch&) const = default;
  static constexpr FieldList<&PastEpoch::epoch, &PastEpoch::end> kFields{};
};

// What is kept of a copy beside its data, in the log, in order with it.
struct ReplicaState {
  // So many ended epochs are remembered. A copy that missed more comes into line by a walk.
  static constexpr size_t kPastMax = 16;

  Position position;
  Completeness completeness = Completeness::partial;
  // Of a copy that is not whole: the highest place that it may have acknowledged.
  Position claim;
  std::vector<PastEpoch> past;  // the latest last

  [[nodiscard]] bool is_complete() const { return completeness == Completeness::complete; }

  // The copy's state was once what a copy at `place` has.
  [[nodiscard]] bool passed(const Position& position) const;

  // The copy goes on in the stream of `epoch`. Harmless if it stands there already.
  void enter(Epoch epoch);

  // From now on it may lack what it has acknowledged up to `claimed`.
  void lose(Completeness to, const Position& claimed);

  // It has all that its place says.
  void repair();

  bool operator==(const ReplicaState&) const = default;
  static constexpr FieldList<&ReplicaState::position, &ReplicaState::completeness,
                             &ReplicaState::claim, &ReplicaState::past>
      kFields{};
};

// Of what a peer or a disk says.
[[nodiscard]] bool is_valid(const ReplicaState& state);

}  // namespace quoris::data

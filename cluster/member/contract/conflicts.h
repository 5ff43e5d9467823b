// Conflicts: writes that were answered and lost against others, so that nothing goes in silence.
//
// Those that came late stand in the memory of the node that decided, the key's primary. After a
// change of primaries a write may stand here that was there for a while and was overwritten in
// order. What only a copy had that ran on alone, until a walk took it out, stands at that copy's
// node: a former primary had answered it at ONE.
// Limit: the last kMax of them; of a value the first kPreviewBytes.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "store/entry.h"
#include "store/mutation.h"

namespace quoris::member {

// One side of it: a value, or the removal of one.
struct ConflictSide {
  bool is_removal = false;
  store::Type type = store::Type::string;
  store::Version version = store::kNoVersion;
  std::string begin;  // of a string
};

struct Conflict {
  uint64_t id = 0;
  int64_t at_ms = 0;  // when it was decided
  std::string key;
  ConflictSide kept;
  ConflictSide lost;
};

// The node that stamped a write.
[[nodiscard]] constexpr NodeNumber node_of(store::Version version) {
  constexpr uint64_t kNodes = uint64_t{1} << kNodeNumberBits;
  return NodeNumber{static_cast<uint16_t>((raw(version) >> store::kVersionExpiredBits) % kNodes)};
}

class Conflicts {
 public:
  static constexpr size_t kMax = 128;
  static constexpr size_t kPreviewBytes = 64;

  void add(Conflict conflict);

  // Newest first.
  [[nodiscard]] const std::deque<Conflict>& last() const { return last_; }

  // Since the start.
  [[nodiscard]] uint64_t total() const { return total_; }

  void reset() { last_.clear(); }

 private:
  std::deque<Conflict> last_;
  uint64_t total_ = 0;
};

// `entry`: null if the key is not there, since `removed`.
[[nodiscard]] ConflictSide side_of(const store::Entry* entry, store::Version removed);
// What a write puts in the place of all that was at a key.
[[nodiscard]] ConflictSide side_of(const store::Mutation& write);

}  // namespace quoris::member

// The order table: what must end before a connection's next work may start. Pure.
//
// OpenWork summarises the work that is ahead of a point in a connection's list. Adding work never
// allows more, so a summary that still includes ended work is safe, and only too cautious.
// docs/internals/requests.md, "Order of a connection".
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <memory>

#include "cluster/member/contract/order.h"
#include "cluster/topology/slot.h"

namespace quoris::data {

using member::Order;
using member::OrderedWork;
using member::Work;

class OpenWork {
 public:
  // Work must be added in the order in which the connection sent it.
  void add(const OrderedWork& work, bool is_held);

  [[nodiscard]] bool may_start(const OrderedWork& work) const;

  [[nodiscard]] bool has(Work kind) const;

  // Returns true if an earlier request for the same slot waits for writes of a lower rank.
  [[nodiscard]] bool is_slot_held(const OrderedWork& work) const;

 private:
  // Tells whether some requests have all been sent in one lane, which keeps their order.
  class Spread {
   public:
    void add(const OrderedWork& work, bool is_held);

    [[nodiscard]] bool is_ahead_in_lane_of(const OrderedWork& work) const {
      return lane_ == kNone || (work.is_for_partition() && lane_ == raw(work.partition));
    }

   private:
    static constexpr int32_t kNone = -1;
    static constexpr int32_t kSeveral = -2;

    int32_t lane_ = kNone;
  };

  struct HeldRequests {
    std::bitset<topology::kSlots> slots;
    std::bitset<topology::kSlots> partitions;        // of all held requests
    std::bitset<topology::kSlots> whole_partitions;  // of those without a slot
  };

  [[nodiscard]] bool awaits_lower_rank(const OrderedWork& work) const;
  [[nodiscard]] bool awaits_other_lanes(const OrderedWork& work) const;

  uint32_t kinds_ = 0;       // a bit for each kind of Work
  uint32_t held_kinds_ = 0;  // the same for work that has not started
  bool has_voted_read_ = false;
  std::array<Spread, raw(WriteRank::message) + 1> by_rank_;
  std::array<Spread, raw(WriteRank::message) + 1> by_lower_rank_;
  std::array<Spread, raw(WriteRank::message) + 1> by_own_rank_;
  Spread requests_;  // without those of an open plan, which may run side by side
  Spread fences_;
  std::unique_ptr<HeldRequests> held_;
};

}  // namespace quoris::data

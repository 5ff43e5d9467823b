// StreamGroup: a consumer group of a stream: how far it has read, its consumers, and what was
// delivered to them and not acknowledged.
//
// A pending entry stands in the group's table and in its consumer's set, so both are read in the
// order of ids.
// Invariant: the two say the same. Consumers stay where they are as long as they live.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/breath.h"
#include "types/stream/value/stream_id.h"

namespace quoris::store {

// The consumer that holds the entries which XNACK has released. Clients see these entries as having
// no owner, and do not see this consumer. Their `delivered_ms` is a rank (1, 2, ...) that gives the
// order of release. Records and DUMP payloads therefore need nothing new, and a program without
// XNACK sees entries that have been idle since 1970. The name is persisted.
inline constexpr std::string_view kReleasedOwner = "(released by XNACK)";

// Delivery counts stop here. XNACK FATAL sets this value.
inline constexpr uint64_t kDeliveryCountMax = std::numeric_limits<int64_t>::max();

// The active time of a consumer that has never become the owner of an entry.
inline constexpr int64_t kNeverActive = -1;

// Times count from 1970.
struct StreamConsumer {
  std::string_view name = {};
  int64_t seen_ms = 0;    // its creation, or its last read or claim that changed the group
  int64_t active_ms = 0;  // when it last became the owner of an entry
  // Its last read or claim that found nothing. Such a poll is neither logged nor replicated, as in
  // Redis, so this time is local to the process and not a part of the value.
  mutable int64_t polled_ms = 0;
  std::set<StreamId> pending = {};

  // The seen time as clients see it.
  [[nodiscard]] int64_t last_attempt_ms() const { return std::max(seen_ms, polled_ms); }

  [[nodiscard]] bool is_hidden() const { return name == kReleasedOwner; }
};

struct StreamPending {
  StreamConsumer* consumer = nullptr;
  int64_t delivered_ms = 0;
  uint64_t deliveries = 0;

  [[nodiscard]] bool is_released() const { return consumer->is_hidden(); }

  // The owner and the delivery time as clients see them.
  [[nodiscard]] std::string_view owner() const { return is_released() ? "" : consumer->name; }

  [[nodiscard]] int64_t visible_delivered_ms() const { return is_released() ? 0 : delivered_ms; }

  // The delivery count after one more delivery.
  [[nodiscard]] uint64_t next_deliveries() const {
    return deliveries < kDeliveryCountMax ? deliveries + 1 : kDeliveryCountMax;
  }
};

// Orders pending entries for XREADGROUP CLAIM: the released ones first, then by delivery time.
struct StreamClaimOrder {
  bool is_owned = false;
  int64_t delivered_ms = 0;
  StreamId id = {};

  auto operator<=>(const StreamClaimOrder&) const = default;
};

class StreamGroup {
 public:
  using Consumers = std::map<std::string, StreamConsumer, std::less<>>;
  using Pending = std::map<StreamId, StreamPending>;

  // How many entries it has read is not known.
  static constexpr int64_t kUnknown = -1;

  // Keeps `memory` up to date, which outlives it.
  explicit StreamGroup(size_t& memory) : memory_(memory) {}

  ~StreamGroup();
  StreamGroup(const StreamGroup&) = delete;
  StreamGroup& operator=(const StreamGroup&) = delete;

  StreamId last_id;                 // the newest that was delivered
  int64_t entries_read = kUnknown;  // of all that were ever added, up to last_id

  [[nodiscard]] const Consumers& consumers() const { return consumers_; }

  [[nodiscard]] const Pending& pending() const { return pending_; }

  // Finds a pending entry, and moves `hint` to it. The entry after `hint` needs no search.
  // REQUIRES: the ID is pending.
  [[nodiscard]] const StreamPending& pending_after(Pending::const_iterator& hint,
                                                   StreamId id) const {
    if (hint == pending_.end() || ++hint == pending_.end() || hint->first != id) {
      hint = pending_.find(id);
    }
    return hint->second;
  }

  // The number of consumers that clients see.
  [[nodiscard]] size_t visible_consumers() const {
    return consumers_.size() - consumers_.count(kReleasedOwner);
  }

  // An index of the pending entries. The first call builds it, so groups that use neither CLAIM nor
  // XNACK do not pay for it. Its memory is counted from the next change on.
  [[nodiscard]] const std::set<StreamClaimOrder>& claim_order(Breath& breath) const;

  // The highest rank among the released entries, or 0 if there are none.
  [[nodiscard]] int64_t last_release_rank(Breath& breath) const;

  // The memory that this consumer would add if it is new, that of one more pending entry, and that
  // of claim_order() if it has yet to be built.
  [[nodiscard]] size_t growth_by_consumer(std::string_view consumer) const;
  [[nodiscard]] size_t growth_by_pending() const;
  [[nodiscard]] size_t growth_by_claim_order() const;

  // Null if there is none of this name.
  [[nodiscard]] const StreamConsumer* find(std::string_view consumer) const;

  // Creates the consumer if necessary, and sets both its seen time and its active time.
  StreamConsumer& see(std::string_view consumer, int64_t now_ms);
  // With what is pending for it.
  void remove(std::string_view consumer);

  // REQUIRES: the consumer is one of this group.
  void deliver(StreamId id, StreamConsumer& consumer, int64_t now_ms, uint64_t deliveries);
  // It is not pending any more, if it was.
  void settle(StreamId id);

  void copy_to(StreamGroup& other, Breath& breath) const;

  // Frees up to `count_max` pending entries and returns how many; nothing else is called then but
  // this and the destructor.
  size_t free_some(size_t count_max);

 private:
  void index(StreamId id, const StreamPending& pending);
  void unindex(StreamId id, const StreamPending& pending);
  void count_index();

  size_t& memory_;
  Consumers consumers_;
  Pending pending_;
  mutable std::unique_ptr<std::set<StreamClaimOrder>> claim_order_;
  size_t index_bytes_ = 0;  // the part of memory_ that stands for claim_order_
};

}  // namespace quoris::store

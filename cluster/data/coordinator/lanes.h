// Lanes: a coordinator's open requests. A lane is the requests of one connection for one partition,
// in the order in which the client sent them. It exists while one of them is open.
//
// Ids grow with every request. A partition's *floor* is its lowest open id. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/chained_table.h"
#include "base/table_sizes.h"
#include "cluster/data/coordinator/agreement.h"
#include "cluster/data/transport/messages.h"
#include "cluster/member/contract/busy.h"
#include "cluster/member/contract/request.h"
#include "cluster/member/contract/segment.h"
#include "store/keyspace/prefetch.h"

namespace quoris::data {

struct Lane;

// Where a request's latest attempt is. Attempts in the first three states are not at a primary.
enum class Attempt : uint8_t {
  queued,        // not sent yet, refused, or withdrawn
  lost,          // it got no answer, and a retry is queued
  parked,        // a redirected script or a returned command; it holds back the rest of its lane
  sent,          // the primary's answer is awaited
  reconnecting,  // the same, but the link to the primary timed out behind a long command
  in_place,      // it has run directly on this node, and waits at the ReplyGate
};

// What the attempts that got no answer may have done.
enum class Effect : uint8_t {
  none,      // there is no such attempt
  ran,       // one may have run, but has changed nothing
  in_doubt,  // one may have changed something
  seen,      // and a later read at ONE may have seen that change
};

// Whether the client still needs an outcome. It only goes down this list.
enum class Demand : uint8_t {
  wanted,
  abandoned,  // its connection has closed, so a lost attempt is not retried
  given_up,   // it is not sent again, and the next tick ends it
};

// Returns the changes that must survive for the reply of a command that ran in place to stay valid.
// `before` and `after` are the partition's change counts around the command.
[[nodiscard]] inline InPlaceRun in_place_run(Epoch epoch, uint64_t before, uint64_t after) {
  return {.epoch = epoch, .first = before + 1, .last = std::max(after, before + 1)};
}

class OpenRequest {
 public:
  OpenRequest(uint64_t number, member::Command&& submitted, member::Ended&& callback)
      : id(number), command(std::move(submitted)), ended(std::move(callback)) {}

  uint64_t id = 0;
  member::Command command;
  member::Ended ended;

  // --- a segment, until it expands. It reserves one id for each of its commands, from `id` on.
  // So does a bundle (Command::bundle).
  member::Segment* segment = nullptr;
  uint32_t id_count = 1;

  // --- all attempts
  uint32_t attempt = 0;
  std::optional<InPlaceRun> in_place;  // the first attempt, if it ran directly on this node
  Epoch first_epoch{0};                // the epoch of the first attempt that was sent
  bool may_run = true;                 // false if a retry may only fetch an earlier result
  topology::Primary awaited;           // the primary at the last tick
  uint8_t failovers = 0;               // how many failovers have extended the deadline
  bool is_harmful = false;       // an accused attempt was lost, so retries only fetch its result
  uint32_t accused_command = 0;  // of a bundle, as in member::RunningRequest

  // --- the last attempt
  Effect effect_if_lost = Effect::ran;
  member::Harm harm = member::Harm::none;  // as the primary has reported it
  Epoch epoch{0};
  topology::Primary executor;
  uint64_t position = 0;  // the attempt's position in the send queue, for take_back()
  uint64_t sent_us = 0;
  uint64_t executor_busy_us = 0;  // when the primary was last seen busy; 0 if never
  uint64_t outdated_us = 0;       // when the wait for a replaced primary began, like `due_us`; or 0

  // --- time
  uint64_t held_us = 0;  // this node's total busy time when the request arrived
  uint64_t not_before_us = 0;
  uint64_t due_us = 0;                   // the deadline, in BusyWatch::working_us() time
  uint64_t replicas_asked_us = 0;        // when replicas were last asked; at first, the arrival
  std::unique_ptr<Agreement> agreement;  // null until the replicas are asked

  // --- set by Lanes
  Lane* lane = nullptr;
  OpenRequest* previous = nullptr;
  OpenRequest* next = nullptr;
  OpenRequest* older = nullptr;  // `older` and `newer` link the requests of a partition
  OpenRequest* newer = nullptr;
  OpenRequest* next_in_table = nullptr;

  [[nodiscard]] uint64_t table_hash() const { return id; }

  [[nodiscard]] uint64_t last_id() const { return id + id_count - 1; }

  // Returns true if another command of the same expanded segment is still open.
  [[nodiscard]] bool shares_ticket() const {
    return (previous != nullptr && previous->command.ticket == command.ticket) ||
           (next != nullptr && next->command.ticket == command.ticket);
  }

  // --- states. Each setter asserts that the transition is legal.
  [[nodiscard]] Attempt state() const { return state_; }

  [[nodiscard]] Effect effect() const { return effect_; }

  [[nodiscard]] Demand demand() const { return demand_; }

  void set_state(Attempt state);
  void set_effect(Effect effect);
  // These record a first attempt that has run directly on this node.
  void wait_in_place(Epoch current);
  void note_run(const InPlaceRun& run, bool has_changed);

  void raise(Effect effect) { set_effect(std::max(effect_, effect)); }

  void lower(Demand demand) { demand_ = std::max(demand_, demand); }

  [[nodiscard]] bool is_sent() const { return state_ >= Attempt::sent; }

  [[nodiscard]] bool waits_in_place() const { return state_ == Attempt::in_place; }

  [[nodiscard]] bool is_accused() const { return harm != member::Harm::none; }

  // Returns true for a bundle that will expand, so that all commands but the accused one can run.
  [[nodiscard]] bool has_harmful_command() const {
    return is_harmful && command.bundle != nullptr && accused_command != 0;
  }

  // Returns true for a blocking command of an expanded segment. Its attempts are only lookups.
  [[nodiscard]] bool is_retried_pop() const { return command.may_block && segment == nullptr; }

  [[nodiscard]] bool is_parked() const { return state_ == Attempt::parked; }

  [[nodiscard]] bool is_in_doubt() const { return effect_ >= Effect::in_doubt; }

  [[nodiscard]] bool is_given_up() const { return demand_ == Demand::given_up; }

 private:
  Attempt state_ = Attempt::queued;
  Effect effect_ = Effect::none;
  Demand demand_ = Demand::wanted;
};

struct Lane {
  OpenRequest* first = nullptr;
  OpenRequest* last = nullptr;
  size_t unsent = 0;
  // `executed`: the highest id that has ended as done or uncertain. `written`: the highest id of a
  // write that has ended that way or is in doubt.
  uint64_t executed = 0;
  uint64_t written = 0;
  uint64_t confirmed = 0;  // the highest id that has ended as done, at QUORUM or above

  // --- set by Lanes
  PartitionIndex partition{0};
  uint64_t connection = 0;
  Lane* next_in_table = nullptr;

  [[nodiscard]] static uint64_t hash_of(PartitionIndex partition, uint64_t connection) {
    constexpr uint64_t kOdd = 0x9E3779B1;
    return connection * kOdd + raw(partition);
  }

  [[nodiscard]] uint64_t table_hash() const { return hash_of(partition, connection); }
};

class Lanes {
 public:
  Lanes() = default;
  Lanes(const Lanes&) = delete;
  Lanes& operator=(const Lanes&) = delete;
  ~Lanes();

  // Appends an unsent request to its lane.
  OpenRequest& add(member::Command&& command, member::Ended&& ended, uint32_t id_count = 1);
  // Inserts an empty, unsent request behind this one, which passes on all its ids but the first.
  OpenRequest& split(OpenRequest& request);
  // Removes the request. Returns its lane, or null if the lane has no requests left.
  Lane* remove(OpenRequest& request);

  [[nodiscard]] OpenRequest* find(uint64_t id) {
    return by_id_.find(id, [id](const OpenRequest& request) { return request.id == id; });
  }

  // Prefetches the request with this id, without reading it.
  void prefetch(uint64_t id) const {
    prefetch(by_id_.find(id, [](const OpenRequest&) { return true; }));
  }

  // Prefetches the lane and the neighbours of the request with this id.
  void prefetch_links(uint64_t id) const {
    const OpenRequest* const request = by_id_.find(id, [](const OpenRequest&) { return true; });
    if (request == nullptr) return;
    store::prefetch_range(request->lane);
    store::prefetch(&by_partition_[raw(request->command.partition)]);
    if (request->older != nullptr) store::prefetch(&request->older->newer);
    if (request->newer != nullptr) store::prefetch(&request->newer->older);
  }

  [[nodiscard]] Lane* find(PartitionIndex partition, uint64_t connection) const {
    return lanes_.find(Lane::hash_of(partition, connection), [&](const Lane& lane) {
      return lane.partition == partition && lane.connection == connection;
    });
  }

  // Returns the lowest id of the partition that has not ended. REQUIRES: it has had a request.
  [[nodiscard]] uint64_t floor(PartitionIndex partition) const {
    const OpenRequest* const oldest = by_partition_[raw(partition)].oldest;
    return oldest == nullptr ? last_id_ + 1 : oldest->id;
  }

  [[nodiscard]] uint64_t last_id() const { return last_id_; }

  [[nodiscard]] size_t size() const { return by_id_.size(); }

  // Visits the requests by partition and id. `visit` must not add or remove any.
  template <class Visit>
  void for_each(const Visit& visit) {
    if (size() == 0) return;
    constexpr size_t kAhead = 4;
    for (size_t i = 0; i < by_partition_.size(); ++i) {
      if (i + kAhead < by_partition_.size()) prefetch(by_partition_[i + kAhead].oldest);
      for (OpenRequest* one = by_partition_[i].oldest; one != nullptr; one = one->newer) {
        prefetch(one->newer);
        visit(*one);
      }
    }
  }

  // Returns one more than the highest partition that has had a request.
  [[nodiscard]] size_t partitions() const { return by_partition_.size(); }

  void report_tables(TableSizes& tables) const {
    tables.add("open_requests", by_id_.size());
    tables.add("request_lanes", lanes_.size());
  }

 private:
  static void prefetch(const OpenRequest* request) {
    if (request != nullptr) store::prefetch_range(request);
  }

  struct OpenRequests {
    OpenRequest* oldest = nullptr;
    OpenRequest* newest = nullptr;
  };

  std::vector<OpenRequests> by_partition_;  // owns the requests, and through them the lanes
  ChainedTable<OpenRequest> by_id_;
  ChainedTable<Lane> lanes_;
  uint64_t last_id_ = 0;
};

}  // namespace quoris::data

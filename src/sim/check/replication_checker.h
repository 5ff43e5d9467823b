// ReplicationChecker: the invariants of docs/internals/protocol.md, checked after the turn that
// breaks them.
//
//  - An acknowledged write is in the logs of a majority of its partition's replicas, also after
//    the replicas have changed. A write at ALL is in all of them.
//  - Every later epoch begins with all acknowledged writes, unless Losses allows otherwise.
//  - A replica never forgets what it has acknowledged: it has it, or it knows that it may lack it.
//  - A replica never returns to an older epoch, not even after a restart.
//  - An epoch has one primary, and no primary holds a lease while a later one serves. So at most
//    one node answers STRONG reads of a partition.
//  - A command without effect is answered at QUORUM or above only if a majority has received
//    something since it ran, and knew no later epoch when it ran. At STRONG a lease will do.
//    The request's sender counts too, if it knew no later epoch when it created the request.
//  - What an agreement read shows is in the logs of a majority, of the new replicas too.
//  - A local read shows only what a majority has logged. It shows all that any reply at QUORUM or
//    above, or any local read, had shown before its barrier, and all that its node's agreement
//    reads have shown.
//  - Replicas agree that a key is absent only if they have seen the same writes of it.
//  - A request that asks for QUORUM or above is answered only with what a majority has logged in
//    the answering epoch, also if the answer is the result of an earlier attempt.
//  - -UNCERTAIN is final. Such a write does not run in an epoch in which a later request of its
//    coordinator has run. An agreement read or a local read follows it only when its fate is
//    settled.
//  - The result table of a primary never denies a request that has just changed its partition.
//  - Once a request has run again without a lookup, no retry asks for its earlier run in place.
//  - When a move ends, a majority of the new replicas has logged all that was answered.
//  - A replica that is in sync and has handled all frames of its primary has all its changes.
//  - Replaying the batches that a node has written gives the marks that it has in memory.
//
// With more than kPartitionsPerTurn partitions, each turn looks at the next few of them.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/data/partition.h"
#include "cluster/data/replica/replica_state_scanner.h"
#include "cluster/data/watcher.h"
#include "sim/check/losses.h"
#include "sim/observer.h"

namespace quoris::sim {

class ReplicationChecker final : public Checker, private data::Watcher {
 public:
  // Gets some of the Watcher's events too, because only one Watcher can be installed.
  class Listener {
   public:
    virtual ~Listener() = default;
    // For a reply that has waited at a ReplyGate, this call directly precedes on_answer().
    virtual void on_reply(const data::Watcher::Reply& reply) = 0;
    virtual void on_answer(PartitionIndex index, const topology::Partition& entry,
                           const data::Origin& origin, const data::Answer& answer,
                           uint64_t count) = 0;
    // `position` is that of one of the replicas that agree.
    virtual void on_agreement(PartitionIndex index, const data::Position& position) = 0;
    virtual void on_uncertain(const data::OpenRequest& write,
                              const data::Coordinator& coordinator) = 0;
  };

  ReplicationChecker(World& world, Losses& losses);
  ~ReplicationChecker() override;

  [[nodiscard]] std::string_view name() const override { return "replication"; }

  void set_listener(Listener& listener) { listener_ = &listener; }

  // Returns false if a majority of `nodes` has surely never logged `position`.
  [[nodiscard]] bool is_logged(PartitionIndex index, const std::vector<NodeNumber>& nodes,
                               const data::Position& position) {
    return raw(index) >= states_.size() || is_on_majority(index, nodes, position);
  }

  [[nodiscard]] bool has_second_founder();

 private:
  static constexpr size_t kPartitionsPerTurn = 8;
  static constexpr uint64_t kStreamsLookUs = 50'000;

  struct Replica {
    uint32_t generation = 0;      // of the node that holds the number
    data::Position acknowledged;  // the highest position that it has to remember
    Epoch fence{0};               // the newest epoch in which it has taken part
    uint64_t fenced_at = 0;       // the step at which that was seen
    data::Position reached;       // the highest that it may ever have acknowledged
    data::Position logged;        // the highest that it is known to have logged
    bool may_be_short = false;    // its disk has lost writes, and it has not been in sync since
    // The node's process at `fenced_at`, and the last request id that it had given out.
    std::pair<BootNumber, uint64_t> last_unfenced_request{};
  };

  struct KeyWrite {
    data::Position position;
    uint64_t key_hash = 0;
  };

  struct Failure {
    Epoch epoch{0};        // of the last attempt
    uint64_t last_id = 0;  // the last one that was given out before the error
  };

  // The requests of one process for one partition. Each map is by request id, and bounded.
  struct Requests {
    std::map<uint64_t, std::pair<uint32_t, Level>> unanswered;  // the attempt, and its level
    std::map<uint64_t, data::Position> changes;
    std::map<uint64_t, Failure> uncertain;
    std::map<uint64_t, uint32_t> reruns;  // the attempt that ran again without a lookup
    uint64_t last_handled = 0;            // the highest id that a primary has begun to handle
    std::pair<Epoch, uint64_t> newest{};  // the epoch and id of the last one that took effect
    data::Position agreed;                // the highest that an agreement read has shown
  };

  struct State {
    std::deque<KeyWrite> recent_writes;
    data::Position last_data_write;  // of anything but the journal and the spools
    std::map<std::pair<NodeNumber, BootNumber>, Requests> requests;
    std::map<NodeNumber, Replica> replicas;
    // The highest position that a reply at QUORUM or above has relied on.
    std::optional<data::Position> promised;
    data::Position promised_by_all;
    data::Position answered;  // the same at any level
    // The steps at which replies first showed a position, ascending in both, and bounded.
    std::deque<std::pair<uint64_t, data::Position>> shown;
    // The newest epoch that has served requests, and its primary's mark at that time.
    Epoch epoch{0};
    topology::Primary primary;
    data::ReplicaState lineage;
    Epoch majority_checked{0};
    size_t losses_seen = 0;
  };

  struct Process {
    size_t next = 0;  // the partition to look at next
    uint64_t next_streams_look_us = 0;
    uint64_t lease_until_us = 0;  // the latest that it has had, by its own clock
    std::optional<data::ReplicaStateScanner>
        written;  // of all batches, those of earlier processes too
  };

  void on_turn(Machine& machine) override;
  void on_process(Machine& machine, ProcessEvent event) override;
  void on_restored(Machine& machine, NodeNumber node) override;
  void on_log_shortened(NodeNumber node) override;
  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;

  void on_early_batch(Machine& machine, std::span<const store::Mutation> batch) override {
    on_batch(machine, batch);
  }

  void follow_count(size_t count);
  void look_at_replica(Machine& machine, PartitionIndex index);
  void look_at_primary(Machine& machine, PartitionIndex index);
  void note_epoch(Machine& machine, PartitionIndex index);
  void check_lease(Machine& machine, PartitionIndex index);
  void check_lineage(PartitionIndex index);
  void check_majority(PartitionIndex index, const topology::Partition& entry);
  [[nodiscard]] size_t count_holders(PartitionIndex index, const std::vector<NodeNumber>& nodes,
                                     const data::Position& position);
  [[nodiscard]] bool is_on_majority(PartitionIndex index, const std::vector<NodeNumber>& nodes,
                                    const data::Position& position);
  [[nodiscard]] bool has_logged(PartitionIndex index, NodeNumber node,
                                const data::Position& position);
  void check_written(Machine& machine, PartitionIndex index);
  void check_streams(Machine& primary);
  void check_stream(const data::Partition& led, PartitionIndex index, Machine& replica);
  void complain_of(PartitionIndex index, const std::string& text);
  [[nodiscard]] static std::string position_text(const data::Position& position);

  // --- replication_checker_replies.cc
  void on_delivered(HostId from, HostId to, std::string_view bytes) override;
  [[nodiscard]] uint64_t on_read(NodeNumber primary) override;
  void on_reply(PartitionIndex index, const topology::Partition& entry,
                const Reply& reply) override;
  void on_logged(PartitionIndex index, NodeNumber node, const data::Position& position) override;
  void on_agreement(const data::Coordinator& coordinator, const data::OpenRequest& read,
                    const topology::Partition& entry, NodeNumber last,
                    const data::Position& position_of_last) override;
  void on_local_read(const data::Coordinator& coordinator, NodeNumber reader, PartitionIndex index,
                     const topology::Partition& entry, const data::Position& position,
                     uint64_t barrier) override;
  void on_local_reply(NodeNumber reader, PartitionIndex index, const topology::Partition& entry,
                      const data::Position& position) override;
  [[nodiscard]] bool is_vouched_for(PartitionIndex index, const topology::Partition& entry,
                                    NodeNumber asker, uint64_t step);
  void note_shown(PartitionIndex index, const data::Position& position);
  void on_move_complete(PartitionIndex index, const topology::Partition& entry) override;
  void note_lease(Machine& machine);
  [[nodiscard]] bool has_lease(NodeNumber node);

  // --- replication_checker_requests.cc
  void on_request(const data::Origin& origin, const data::Request& request) override;
  void on_run(const data::Origin& origin, const data::Request& request, uint64_t change) override;
  void on_answer(PartitionIndex index, const topology::Partition& entry, const data::Origin& origin,
                 const data::Answer& answer, uint64_t count) override;
  void on_uncertain(const data::Coordinator& coordinator, const data::OpenRequest& write,
                    uint64_t last_id) override;
  void note_sender_of_read(uint64_t step);
  [[nodiscard]] bool is_confirmed_by_sender(const Reply& reply) const;
  void check_result(const data::Origin& origin, const data::Request& request);
  void check_lookup(const data::Origin& origin, const data::Request& request, Requests& requests);
  // `read_id` is the read's place among its coordinator's requests.
  void check_finality(const Requests& requests, PartitionIndex index, uint64_t read_id,
                      const topology::Partition& entry);
  void note_writes(Machine& machine, std::span<const store::Mutation> batch);
  void check_absence(const data::OpenRequest& read, const data::Position& low,
                     const data::Position& high);
  // Both return null if the requests can't be attributed to a process of the real cluster.
  [[nodiscard]] Requests* requests_of(const data::Origin& origin, PartitionIndex index);
  [[nodiscard]] Requests* requests_of(const data::Coordinator& coordinator, PartitionIndex index);

  Losses& losses_;
  data::Watcher* watcher_before_;
  Listener* listener_ = nullptr;
  std::vector<State> states_;            // by partition
  std::map<size_t, Process> processes_;  // by machine
  // Orders events. Simulated time cannot: a machine's clock runs ahead within a turn.
  uint64_t step_ = 0;
  std::map<NodeNumber, uint64_t> received_at_;  // the step at which bytes last reached it
  // The sender of the running request, or 0 if it knew a later epoch than the request names.
  NodeNumber current_sender_{0};
  std::map<uint64_t, NodeNumber> senders_;  // the same for recent reads, by their step
};

}  // namespace quoris::sim

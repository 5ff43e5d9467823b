// Coordinator: owns the order, the retries and the deadlines of this node's client requests.
//
// Every request joins its lane (lanes.h), whether it is forwarded or has run in place. A lane's
// requests run in order, even across failovers: those of an older epoch are settled before any goes
// to the next primary. A request whose primary is lost is retried at the next primary, which looks
// it up first, so it runs exactly once.
//
// Each request ends once: done, refused (it surely did not happen), or uncertain. One that is given
// up is cancelled, so it can't start after a later request of this node has been answered.
// docs/protocol.md, "Order" and "Exactly once".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "cluster/data/lanes.h"
#include "cluster/member/contract/busy.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

using member::Command;
using member::Ended;

// A fault point: replicas are asked for an agreement read without waiting for the primary.
inline constexpr std::string_view kEarlyAgreementPoint = "data: an agreement read starts early";

class Coordinator {
 public:
  class Delegate {
   public:
    virtual ~Delegate() = default;
    [[nodiscard]] virtual uint64_t now_us() const = 0;
    // These are as in Context and BusyWatch.
    [[nodiscard]] virtual uint64_t busy_us() const = 0;
    [[nodiscard]] virtual uint64_t paused_us(PartitionIndex partition) const = 0;
    [[nodiscard]] virtual const topology::Partition* entry(PartitionIndex partition) const = 0;
    [[nodiscard]] virtual bool is_current(const topology::Primary& primary) const = 0;
    [[nodiscard]] virtual bool is_busy(NodeNumber node) const = 0;
    [[nodiscard]] virtual bool is_blocked(PartitionIndex partition, Level level) const = 0;

    // The partition's primary has not been heard for a while.
    [[nodiscard]] virtual bool is_silent(PartitionIndex /*partition*/) const { return false; }

    // Whether the node's release has result tables. Returns nothing until the node was heard.
    [[nodiscard]] virtual std::optional<bool> keeps_results(NodeNumber node) const = 0;

    // Sends this node's hints for the partition. Returns true if none is left, so that requests may
    // follow.
    [[nodiscard]] virtual bool has_sent_hints(PartitionIndex /*partition*/) { return true; }

    // Sends the request, and returns its position in the send queue, for take_back().
    virtual uint64_t send(NodeNumber to, const Request& request) = 0;
    // The request at this position is not sent from now on. Returns true if it surely never runs,
    // because it has neither left this node nor run here.
    virtual bool take_back(PartitionIndex partition, const topology::Primary& executor,
                           uint64_t position) = 0;
    virtual void cancel(NodeNumber at, Cancellation cancellation) = 0;
    // Sends the floor to the primary, or to all replicas.
    virtual void send_floor(const RequestFloor& floor, bool to_all) = 0;
    // Sends the read to all replicas of its partition.
    virtual void ask_replicas(ReplicaReadRequest question) = 0;

    // Asks the partition's primary to compare the keys of this read.
    virtual void report_difference(PartitionIndex /*partition*/, std::string_view /*content*/) {}
  };

  explicit Coordinator(Delegate& delegate) : delegate_(delegate) {}

  // --- requests ---------------------------------------------------------------------------------
  void submit(Command&& command, Ended&& ended);

  enum class Order : uint8_t {
    first,    // the lane is empty
    behind,   // all its requests have run in place in this epoch
    blocked,  // the command would overtake one of them
  };

  // Tells whether a command may run in place, as far as the order of its connection goes.
  [[nodiscard]] Order order_of(PartitionIndex partition, uint64_t connection, Epoch epoch) const;
  // Adds a command that has run in place, and returns its id. An empty answer confirms the reply
  // that it has given. A command without content is never retried.
  [[nodiscard]] uint64_t adopt(Command&& command, const InPlaceRun& run, bool has_changed,
                               Ended&& ended);

  // --- events -----------------------------------------------------------------------------------
  void on_answer(Answer&& answer);
  void on_replica_read_reply(NodeNumber from, ReplicaReadReply answer);
  // Sends the requests that waited. Called when the map has changed or a node has become reachable.
  void look_again();
  // Called when any partition enters a new epoch. If the partition moved away and back, a delayed
  // batched read could otherwise run after a later one that went to the other primary.
  void give_up_batched_reads();
  void on_restart(NodeNumber node, BootNumber boot);
  // The executor has promised to refuse these requests.
  void on_withdrawn(const topology::Primary& executor, const member::Withdrawal& withdrawal);
  void tick();

  // --- connections ------------------------------------------------------------------------------
  // Returns true if the lane has a request that is not a probe.
  [[nodiscard]] bool has_open_command(PartitionIndex partition, uint64_t connection) const;
  [[nodiscard]] bool has_open_write(PartitionIndex partition, uint64_t connection) const;
  // The lane's reads are not sent again, and end with the next tick. They must not see a hint that
  // the connection is about to write.
  void give_up_reads(PartitionIndex partition, uint64_t connection);
  // The connection has closed. Its reads are given up in all partitions, and no write is retried.
  void abandon_reads(uint64_t connection);

  [[nodiscard]] size_t open() const { return lanes_.size(); }

  // The reads that replicas have answered by agreement, since the start.
  [[nodiscard]] uint64_t agreed() const { return agreed_; }

  // The attempts that were sent after an earlier one was lost, since the start.
  [[nodiscard]] uint64_t retries() const { return retries_; }

 private:
  // A write that has ended as uncertain, and may still take effect in `epoch`.
  struct Unsettled {
    Epoch epoch{0};
    uint64_t last_id = 0;  // at that time; the confirmed answer to a higher id settles it
  };

  [[nodiscard]] uint64_t working_us() const { return delegate_.now_us() - delegate_.busy_us(); }

  // Sends what the lane may send. `now_us`: the time, if the caller has just read it.
  void pump(Lane& lane, uint64_t now_us = 0);
  // Returns false if the lane has to wait.
  [[nodiscard]] bool try_send(OpenRequest& request, const topology::Partition& entry,
                              uint64_t now_us);
  void send(OpenRequest& request, const topology::Partition& entry, bool is_retryable,
            uint64_t now_us);
  void end(OpenRequest& request, Outcome outcome, std::string&& reply = {});
  void on_refused(OpenRequest& request);
  void on_uncertain(OpenRequest& request);
  // Handles a request whose executor can no longer report the outcome of the last attempt.
  void lose(OpenRequest& request);
  // The last attempt may have run. Queues a retry, or ends the request if it can't have one.
  void retry(OpenRequest& request);
  // Returns true if the last attempt surely never runs.
  bool take_back(OpenRequest& request);
  [[nodiscard]] bool is_blocked(const OpenRequest& request) const;
  // Returns true if the request waits to be sent, but never can be.
  [[nodiscard]] bool is_stranded(const OpenRequest& request,
                                 const topology::Partition* entry) const;
  // Returns true if the request is a batched read whose answer may take long.
  [[nodiscard]] bool is_delayed_batch(const OpenRequest& request) const;
  // Moves the request's deadline while it waits for a node that is working.
  void extend(OpenRequest& request, const topology::Partition& entry, uint64_t working_us);
  // Returns true if the executor has been replaced, and has had time to answer.
  [[nodiscard]] bool is_lost(OpenRequest& request, const topology::Partition& entry,
                             uint64_t working_us);
  void give_up(const std::vector<uint64_t>& ids);
  void lose_all(const std::vector<uint64_t>& ids);
  [[nodiscard]] bool may_agree(const Lane& lane) const;
  void ask_replicas(Lane& lane);

  Delegate& delegate_;
  Lanes lanes_;
  // The oldest request that each primary has completed since the last tick.
  std::map<NodeNumber, uint64_t> completed_;
  std::map<PartitionIndex, Unsettled> unsettled_;
  uint64_t agreed_ = 0;
  uint64_t retries_ = 0;
};

}  // namespace quoris::data

// Coordinator: owns the order, the retries and the deadlines of this node's client requests.
//
// A lane (lanes.h) holds one connection's open requests for one partition, whether forwarded or run
// in place (directly, because this node is the primary). They run in order, even across failovers:
// those of an older epoch get an outcome before any is sent to the next primary. That primary looks
// a retry up in its result table first, so each request runs exactly once.
//
// Each request ends once: done, refused (it surely did not happen), or uncertain. One that is given
// up is cancelled, so it can't start after a later request of this node has been answered.
// docs/internals/requests.md, "Order" and "Exactly once".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/table_sizes.h"
#include "cluster/data/coordinator/lanes.h"
#include "cluster/member/contract/busy.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

using member::Command;
using member::Ended;

// A fault point: replicas are asked for an agreement read without waiting for the primary.
inline constexpr std::string_view kEarlyAgreementPoint = "data: an agreement read starts early";

// A request that has had no effect, and has left its lane.
struct SuspendedRequest {
  Command command;
  Ended ended;
  bool may_run = true;
};

class Coordinator {
 public:
  class Delegate {
   public:
    virtual ~Delegate() = default;
    [[nodiscard]] virtual uint64_t now_us() const = 0;
    // Context and BusyWatch implement and describe the methods below (context.h, busy_watch.h).
    [[nodiscard]] virtual uint64_t busy_us() const = 0;
    [[nodiscard]] virtual uint64_t paused_us(PartitionIndex partition) const = 0;
    [[nodiscard]] virtual const topology::Partition* entry(PartitionIndex partition) const = 0;
    [[nodiscard]] virtual bool is_current(const topology::Primary& primary) const = 0;
    [[nodiscard]] virtual bool is_busy(NodeNumber node) const = 0;
    [[nodiscard]] virtual bool is_blocked(PartitionIndex partition, Level level) const = 0;

    [[nodiscard]] virtual member::Timeouts timeouts() const { return {}; }

    // Returns true if nothing has arrived from the partition's primary for a while.
    [[nodiscard]] virtual bool is_silent(PartitionIndex /*partition*/) const { return false; }

    // Returns true for this node, and once a frame of the node's current process has arrived.
    [[nodiscard]] virtual bool has_heard(NodeNumber node) const = 0;

    // Sends this node's hints for the partition. Returns true if none is left, so that requests may
    // follow.
    [[nodiscard]] virtual bool has_sent_hints(PartitionIndex /*partition*/) { return true; }

    // Sends the request, and returns its position in the send queue, for take_back().
    virtual uint64_t send(NodeNumber to, const Request& request) = 0;
    // Removes the request at this position from the send queue. Returns true if it can never run,
    // because it has neither left this node nor run here.
    virtual bool take_back(PartitionIndex partition, const topology::Primary& executor,
                           uint64_t position) = 0;
    virtual void cancel(NodeNumber at, Cancellation cancellation) = 0;
    // Sends the partition's lowest open request id to its primary, or to all replicas.
    virtual void send_floor(const RequestFloor& floor, bool to_all) = 0;
    // Sends the read to all replicas of its partition.
    virtual void ask_replicas(ReplicaReadRequest question) = 0;

    // Asks the partition's primary to compare the keys of this read.
    virtual void report_difference(PartitionIndex /*partition*/, std::string_view /*content*/) {}

    // --- transactions across partitions
    // Returns the sequencer's process if its locks may delay requests, and otherwise node 0.
    [[nodiscard]] virtual topology::Primary lock_taker() const { return {}; }

    // Called when a request ends, before its callback.
    virtual void on_ended(const Command& /*command*/, Outcome /*outcome*/) {}

    // Called when a script was redirected, or the sequencer has returned a command. It waits for
    // redirect() or end_parked().
    virtual void on_parked(const OpenRequest& /*request*/) {}

    // Called when a failover has undone a blocking command. Takes the requests behind it.
    virtual void on_pop_lost(const Command& /*pop*/, std::vector<SuspendedRequest>&& /*later*/) {}
  };

  // `sequencer` is the index under which transactions are submitted.
  explicit Coordinator(Delegate& delegate, PartitionIndex sequencer = PartitionIndex{UINT16_MAX})
      : delegate_(delegate), sequencer_(sequencer) {}

  // --- requests ---------------------------------------------------------------------------------
  void submit(Command&& command, Ended&& ended);
  // Sends the large requests of this turn. They have waited until their clients' query buffers were
  // freed, because sending makes another copy.
  void send_large_requests();
  // Returns the content of an open request, or null.
  [[nodiscard]] std::string* content_of(uint64_t id);
  [[nodiscard]] bool is_open_write(uint64_t id);

  enum class Order : uint8_t {
    first,    // the connection has no open request in the partition
    behind,   // the connection's open requests all ran locally in this epoch
    blocked,  // the command would overtake an open request of its connection
  };

  // Tells whether a command can run in place without overtaking a request of its connection.
  [[nodiscard]] Order order_of(PartitionIndex partition, uint64_t connection, Epoch epoch) const;
  // Tracks a command that has run directly on this node, and returns its request id. An empty
  // answer confirms the original reply. A command without content is never retried.
  [[nodiscard]] uint64_t adopt(Command&& command, const InPlaceRun& run, bool has_changed,
                               Ended&& ended);
  // The same for the commands of a segment. member::Requests::settle_segment() describes it.
  [[nodiscard]] uint64_t adopt_segment(Command&& summary, member::Segment& segment, Epoch epoch,
                                       Ended&& ended);

  // --- events -----------------------------------------------------------------------------------
  void on_answer(Answer&& answer);

  // Prefetches the request that an answer is about.
  void prefetch(const Answer& answer) const { lanes_.prefetch(answer.id); }

  // Follows prefetch() some time later, and loads what ending that request will touch.
  void prefetch_links(const Answer& answer) const { lanes_.prefetch_links(answer.id); }

  void on_replica_read_reply(NodeNumber from, ReplicaReadReply answer);
  // Sends the requests that waited. Called when the map has changed or a node has become reachable.
  void look_again();
  // Gives up all open batched reads; called when any partition enters a new epoch. If a partition
  // moved away and back, a delayed read could otherwise run after a later one sent elsewhere.
  void give_up_batched_reads();
  // Ends all open requests: as uncertain if they may have written, and otherwise as refused.
  // REQUIRES: their epochs have ended, so that they need no cancellation.
  void end_all();
  void on_restart(NodeNumber node, BootNumber boot);
  // Marks these requests as unsent, because their primary has promised to refuse them.
  void on_withdrawn(const topology::Primary& executor, const member::Withdrawal& withdrawal);
  void on_accusation(NodeNumber primary, const member::Accusation& accusation);
  void tick();

  // --- connections ------------------------------------------------------------------------------
  // Returns true if the lane has a write or, unless `writes_only`, a read that is not a probe.
  [[nodiscard]] bool has_open_command(PartitionIndex partition, uint64_t connection,
                                      bool writes_only) const;
  // Makes the lane's reads fail at the next tick instead of being retried. They must not see a hint
  // that the connection is about to write.
  void give_up_reads(PartitionIndex partition, uint64_t connection);
  // Called when a connection closes. Gives up all its reads, and stops retries of its writes.
  void abandon_reads(uint64_t connection);
  // Cancels the requests of a lane at the next tick.
  void give_up_lane(PartitionIndex partition, uint64_t connection);

  // --- for ConnectionOrder -----------------------------------------------------------------------
  // Returns nothing if the request has ended.
  [[nodiscard]] std::optional<PartitionIndex> partition_of(uint64_t id) {
    const OpenRequest* const request = lanes_.find(id);
    return request == nullptr ? std::nullopt : std::optional(request->command.partition);
  }

  [[nodiscard]] uint64_t last_id() const { return lanes_.last_id(); }

  // Returns true if an uncertain write of this node may still take effect in the partition.
  [[nodiscard]] bool is_unsettled(PartitionIndex partition) const {
    return unsettled_.contains(partition);
  }

  // Returns a number that changes whenever a write in the partition ends as uncertain.
  [[nodiscard]] uint64_t uncertain_writes(PartitionIndex partition) const {
    const auto found = unsettled_.find(partition);
    return found == unsettled_.end() ? 0 : found->second.serial;
  }

  // Returns true if a request behind this one in its lane still awaits the primary's answer.
  [[nodiscard]] bool has_sent_successor(uint64_t id);
  // Submits a copy of a parked request: a script's to the sequencer, and a returned command's to
  // its partition. The request ends together with the copy.
  void redirect(uint64_t id, PartitionIndex to);
  void end_parked(uint64_t id, Outcome outcome, std::string&& reply);
  // Submits the requests from on_pop_lost() as new ones. Those that may not run are refused.
  void resubmit(std::vector<SuspendedRequest>&& requests);

  // --- statistics -------------------------------------------------------------------------------
  [[nodiscard]] size_t open() const { return lanes_.size(); }

  // Returns how many reads a quorum of replicas has answered in place of a silent primary.
  [[nodiscard]] uint64_t agreed() const { return agreed_; }

  // Returns how many requests were sent again after a lost attempt.
  [[nodiscard]] uint64_t retries() const { return retries_; }

  void report_tables(TableSizes& tables) const { lanes_.report_tables(tables); }

 private:
  // A write that has ended as uncertain, and may still take effect in `epoch`.
  struct Unsettled {
    Epoch epoch{0};
    uint64_t last_id = 0;  // the newest request id then; a later QUORUM answer ends the doubt
    uint64_t serial = 0;   // counts the uncertain writes of all partitions
  };

  [[nodiscard]] uint64_t working_us() const { return delegate_.now_us() - delegate_.busy_us(); }

  // Sends the lane's requests that need not wait. `now_us` is the time, or 0 to read the clock.
  void pump(Lane& lane, uint64_t now_us = 0);
  // Sends the request if possible. Returns false if the lane's later requests have to wait for it.
  [[nodiscard]] bool try_send(OpenRequest& request, const topology::Partition& entry,
                              uint64_t now_us);
  void send(OpenRequest& request, const topology::Partition& entry, uint64_t now_us);
  void end(OpenRequest& request, Outcome outcome, std::string&& reply = {});
  // Handles the answer to an accused or harmful request. Returns false if the usual rules apply.
  [[nodiscard]] bool handle_accused(OpenRequest& request, Outcome outcome);
  void on_refused(OpenRequest& request);
  void park(OpenRequest& request);
  // Returns true if the primary must look for earlier attempts of this request or of a later write.
  [[nodiscard]] bool needs_lookup(const OpenRequest& request) const;
  void on_uncertain(OpenRequest& request);
  // Turns a segment into one request for each command, as adopt() would have made them.
  [[nodiscard]] std::vector<OpenRequest*> expand(OpenRequest& shared);
  void retry_segment(OpenRequest& shared);
  void fail_segment(OpenRequest& shared);
  // Hands a pop that was undone back to the server. Returns false if the pop has to fail instead.
  [[nodiscard]] bool suspend_lane(OpenRequest& pop);
  void on_bundle_returned(OpenRequest& bundle);
  // Turns an unsent bundle into one request for each command, as if each had been refused.
  void expand_bundle(OpenRequest& bundle);
  // Handles a request whose executor can no longer report the outcome of the last attempt.
  void lose(OpenRequest& request);
  // Queues a retry of a request whose last attempt may have run, or ends it if no retry is allowed.
  void retry(OpenRequest& request);
  // Tries to withdraw the request's last attempt. Returns true if that attempt can never run.
  bool take_back(OpenRequest& request);
  [[nodiscard]] bool is_blocked(const OpenRequest& request) const;
  // Returns true if the request is unsent and can never be sent, so that it has to fail.
  [[nodiscard]] bool is_stranded(const OpenRequest& request) const;
  // Returns true if the request is a batched read that is unsent, or whose primary is silent.
  [[nodiscard]] bool is_delayed_batch(const OpenRequest& request) const;
  void restart_timeouts(Lane& lane);
  void set_timeout(Command& command) const;
  // Extends the deadline after a failover, or while the primary is busy or runs older requests.
  void extend(OpenRequest& request, const topology::Partition& entry, uint64_t working_us);
  // Returns true if the request's primary has been replaced, and has had enough time to answer.
  [[nodiscard]] bool is_lost(OpenRequest& request, const topology::Partition& entry,
                             uint64_t working_us);
  void give_up(const std::vector<uint64_t>& ids);
  void lose_all(const std::vector<uint64_t>& ids);
  [[nodiscard]] bool may_agree(const Lane& lane) const;
  void ask_replicas(OpenRequest& request, uint64_t now_us);

  Delegate& delegate_;
  PartitionIndex sequencer_;
  Lanes lanes_;
  std::vector<uint64_t> large_requests_;
  topology::Primary lock_taker_;     // as of the last tick
  bool has_new_lock_taker_ = false;  // it has changed in this tick
  // The oldest request that each primary has completed since the last tick.
  std::map<NodeNumber, uint64_t> completed_;
  std::map<PartitionIndex, Unsettled> unsettled_;
  uint64_t uncertain_writes_ = 0;
  uint64_t agreed_ = 0;
  uint64_t retries_ = 0;
};

}  // namespace quoris::data

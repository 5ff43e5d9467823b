// Coordinator: clients' requests on their way to the primary of their keys, and back.
//
// Requests of one connection for one partition run in the order in which they were given, whatever
// becomes of primaries meanwhile: those of an older epoch are settled before others go to the next
// one; and what was refused is asked again only if nothing behind it was executed. A write whose
// executor is gone is never sent again. Each request ends once: done, refused (it surely did not
// happen), or uncertain.
//
// docs/protocol.md, "Order, and once".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "cluster/data/agreement.h"
#include "cluster/data/messages.h"
#include "cluster/member/contract/busy.h"
#include "cluster/member/contract/request.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

using member::Command;
using member::Ended;

// A fault point: replicas are asked for an agreement read without waiting for the primary.
inline constexpr std::string_view kEarlyAgreementPoint = "data: an agreement read starts early";

class Coordinator {
 public:
  class Way {
   public:
    virtual ~Way() = default;
    [[nodiscard]] virtual uint64_t now_us() const = 0;
    // Null: not known, or nobody can be reached.
    [[nodiscard]] virtual const topology::Partition* entry(PartitionIndex partition) const = 0;
    // The process that can be talked to is this one.
    [[nodiscard]] virtual bool is_current(const topology::Primary& primary) const = 0;

    // All that this node owes to the partition's primary is on its way there: requests may follow.
    [[nodiscard]] virtual bool has_offered(PartitionIndex /*partition*/) { return true; }

    // Returns the request's position on its way to that process.
    virtual uint64_t send(NodeNumber to, Request request) = 0;
    // The request at this position is not sent from now on. Returns true if it surely never runs,
    // because it has neither left this node nor run here.
    virtual bool take_back(PartitionIndex partition, const topology::Primary& executor,
                           uint64_t position) = 0;

    // As in Surroundings.
    [[nodiscard]] virtual uint64_t working_us() const = 0;
    [[nodiscard]] virtual uint64_t paused_us(PartitionIndex partition) const = 0;
    // The node is working on a long command, and keeps its partitions.
    [[nodiscard]] virtual bool is_busy(NodeNumber node) const = 0;
    // A script past busy-reply-threshold blocks a node that requests at this level need.
    [[nodiscard]] virtual bool is_blocked(PartitionIndex partition, Level level) const = 0;

    // Of all who have a copy of the partition.
    virtual void ask_copies(CopyQuestion question) = 0;
  };

  explicit Coordinator(Way& way) : way_(way) {}

  void submit(Command command, Ended ended);
  void on_answer(Answer answer);
  void on_copy_answer(NodeNumber from, CopyAnswer answer);
  // The map is new, or a node can be reached.
  void look_again();
  void on_restart(NodeNumber node, BootNumber boot);
  // The executor has promised to refuse these requests.
  void on_withdrawn(const topology::Primary& executor, const member::Withdrawal& withdrawal);
  void tick();

  [[nodiscard]] size_t open() const { return lane_of_.size(); }

  // Reads that copies have answered, since the start.
  [[nodiscard]] uint64_t agreed() const { return agreed_; }

  [[nodiscard]] bool has_open(PartitionIndex partition, uint64_t connection) const {
    return !lanes_.empty() && lanes_.contains({partition, connection});
  }

  // One of them is no probe.
  [[nodiscard]] bool has_open_command(PartitionIndex partition, uint64_t connection) const;
  [[nodiscard]] bool has_open_write(PartitionIndex partition, uint64_t connection) const;
  // A later write of the connection goes another way, and they must not see it: they are sent no
  // more, and end with the next tick. REQUIRES: !has_open_write().
  void give_up_reads(PartitionIndex partition, uint64_t connection);
  // The connection has closed: its reads end with the next tick. Returns the ids of those that were
  // sent, by their executor.
  [[nodiscard]] std::map<NodeNumber, std::vector<uint64_t>> abandon_reads(uint64_t connection,
                                                                          uint16_t partitions);

 private:
  struct Open {
    uint64_t id = 0;  // grows within a lane
    Command command;
    Ended ended;
    uint32_t attempt = 0;
    bool is_sent = false;
    bool is_given_up = false;
    Epoch epoch{0};  // of the last attempt
    topology::Primary executor;
    uint64_t position = 0;  // Way::send()
    uint64_t sent_us = 0;
    uint64_t outdated_us = 0;  // when tick() first saw a later epoch; 0: it has not
    uint64_t held_us = 0;      // how long this node had been busy in all when the request came
    bool met_busy_executor = false;
    bool awaits_link = false;  // a long command has cost the link to its executor
    uint64_t not_before_us = 0;
    uint64_t due_us = 0;           // by Way::working_us()
    uint64_t copies_asked_us = 0;  // or when it came
    Agreement agreement;
  };

  // Requests of one connection for one partition.
  struct Lane {
    std::deque<Open> requests;
    uint64_t executed = 0;  // the last one that was, or may have been
  };

  using LaneKey = std::pair<PartitionIndex, uint64_t>;

  template <class Is>
  [[nodiscard]] bool has_any(const LaneKey& key, const Is& is) const;
  void pump(Lane& lane);
  void settle(const LaneKey& key, uint64_t id, Outcome outcome, std::string&& reply);
  // Returns true if the request surely never runs.
  bool take_back(Open& request);
  [[nodiscard]] bool is_blocked(const Open& request) const;
  // Moves the request's deadline while it waits for a node that is working.
  void extend(Open& request, const topology::Partition& entry, uint64_t working_us);
  // The executor can't say any more what became of it.
  void lose(const LaneKey& key, Open& request);
  // The executor is none any more, and has had time to say what became of the request.
  [[nodiscard]] bool is_lost(Open& request, const topology::Partition& entry, uint64_t working_us);
  [[nodiscard]] Open* find(const LaneKey& key, uint64_t id);
  // The copies may answer it: they could miss, or foresee, other requests of its connection.
  [[nodiscard]] static bool may_agree(const Lane& lane);
  void ask_copies(PartitionIndex partition, Lane& lane);

  Way& way_;
  std::map<LaneKey, Lane> lanes_;
  std::map<uint64_t, LaneKey> lane_of_;  // of each open request
  // The oldest request that each primary has completed since the last tick.
  std::map<NodeNumber, uint64_t> completed_;
  uint64_t last_id_ = 0;
  uint64_t agreed_ = 0;
};

}  // namespace quoris::data

// HealthJudge: decides from the members' reports which members are degraded.
//
// Every node runs a judge, so a new leader already knows the history. Only the leader's verdicts
// are proposed. Invariant: the verdicts leave less than half of the members degraded.
// Pure: time comes in as an argument. Source: docs/internals/load.md, "Node health".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/control/health/health_report.h"
#include "cluster/control/options.h"
#include "cluster/topology/degraded.h"

namespace quoris::control {

class HealthJudge {
 public:
  // The latency that makes a member slow, and the same latency of the other members.
  struct Slowness {
    bool is_disk = false;  // of its fsyncs; otherwise of round trips to it
    uint64_t latency_us = 0;
    uint64_t usual_us = 0;
    bool is_bottleneck = false;  // it lacks bandwidth instead, and the latencies are not set
  };

  explicit HealthJudge(const HealthOptions& options) : options_(options) {}

  // Called once per probe round. `without_map` are the members to which the leader cannot deliver
  // the map; only the leader knows of any.
  void observe(const topology::ClusterMap& map, const HealthReports& reports,
               const std::set<NodeNumber>& without_map, uint64_t now_us);

  // Returns the marks to remove and to set, or else the failovers that are due.
  [[nodiscard]] std::vector<topology::MapChange> verdicts(
      const topology::ClusterMap& map, NodeNumber leader = topology::kNoNode) const;

  // Returns true if followers should ignore this member as their leader. A leader that is short of
  // bandwidth can neither commit its own mark nor transfer its role in time.
  [[nodiscard]] bool ignores_as_leader(NodeNumber member) const;

  // Returns the latest measurement by which the member was slow, while evidence of that remains.
  [[nodiscard]] std::optional<Slowness> slowness_of(NodeNumber member) const;

  // Returns true if the first moves after a split should wait, because they could give a majority
  // of a partition's replicas to sick members that are not degraded yet.
  [[nodiscard]] bool delays_rebalancing(const topology::ClusterMap& map) const;

 private:
  using Degradation = topology::Degradation;

  struct Failure {
    uint64_t at_us = 0;
    uint32_t penalty = 0;
  };

  // Whether a member runs while most of its data links are stuck. Two rounds in a row confirm it.
  enum class Stuck : uint8_t { no, once, confirmed };

  struct Record {
    Degradation symptom = Degradation::none;  // in the last round
    uint64_t evidence_us = 0;                 // rises with a symptom and falls without one
    uint64_t confirmed_us = 0;                // time since the evidence became sufficient
    uint64_t well_us = 0;                     // time in service without a symptom
    uint64_t tolerable_us = 0;                // time below the limits that set the mark `slow`
    uint64_t marked_us = 0;                   // time since the mark appeared; 0: there is none
    uint64_t hold_us = 0;                     // the `well_us` that removes the mark
    BootNumber boot{0};                       // when the member was last in service
    Stuck stuck = Stuck::no;
    bool was_down = false;
    uint64_t down_us = 0;  // when it last went down
    std::deque<Failure> failures;
    std::optional<Slowness> slowness;
  };

  // A reason to be degraded. If there are too many claims, the lowest priorities are dropped.
  struct Claim {
    enum class Priority : uint8_t { absent, flapping, recovering, confirmed, persisting };

    NodeNumber member{0};
    Degradation reason = Degradation::none;
    Priority priority = Priority::absent;
  };

  void count_failures(const topology::Member& member, Record& record) const;
  void follow_mark(bool is_marked, uint64_t step_us, Record& record) const;
  [[nodiscard]] Claim claim_of(const topology::ClusterMap& map, NodeNumber member) const;
  [[nodiscard]] std::vector<topology::MapChange> failovers(const topology::ClusterMap& map,
                                                           NodeNumber leader) const;

  HealthOptions options_;
  std::map<NodeNumber, Record> records_;
  uint64_t now_us_ = 0;
  uint64_t unsplit_us_ = 0;  // the last round before the split, or else the first round
};

// Returns the fsync time that the member's writes explain: the median of a partition's other
// replicas, for its slowest partition. Partitions in which fewer than two of them write count as 0.
[[nodiscard]] uint64_t usual_sync_us(const topology::ClusterMap& map, const HealthReports& reports,
                                     NodeNumber member);

// Returns the node with the fastest working links to both `from` and `to`, or kNoNode.
[[nodiscard]] NodeNumber choose_relay(const HealthReports& reports, NodeNumber from, NodeNumber to);

}  // namespace quoris::control

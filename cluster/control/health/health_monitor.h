// HealthMonitor: probes the data link to each member, exchanges reports with all members, and feeds
// the judge. It writes the state of each link, and the relay around a bad one, to PeerHealth.
//
// It keeps reporting while a long command blocks the node, but probes are not answered then.
// Source: docs/internals/load.md, "Node health".
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/control/health/health_judge.h"
#include "cluster/control/health/health_meters.h"
#include "cluster/control/peer_directory.h"
#include "cluster/membership/gossip.h"

namespace quoris::control {

class HealthMonitor {
 public:
  HealthMonitor(const Context& context, bus::Links& links, const PeerDirectory& peers,
                PeerHealth& health)
      : context_(context),
        links_(links),
        directory_(peers),
        health_(health),
        judge_(context.options.health) {}

  [[nodiscard]] uint64_t due_us() const {
    return std::min(round_due_us_, probes_due_us_.value_or(round_due_us_));
  }

  // Begins a probe round, or sends its probes. `is_in_command`: a long command blocks the event
  // loop.
  void run(const raft::Raft& raft, const membership::Gossip& gossip, bool is_in_command);

  // A control message for this node that has come through a relay.
  struct Delivery {
    NodeNumber from{0};
    RelayedMessage message;
  };

  [[nodiscard]] static bool takes(bus::Words words);
  [[nodiscard]] Result<std::optional<Delivery>> on_message(const bus::Sender& from,
                                                           bus::Words words,
                                                           const membership::Gossip& gossip);

  // Called for each message of the data path, so that probes can be of a similar size.
  void note_data(NodeNumber from, size_t bytes);
  // Called while a large item advances on the member's data link.
  void note_transfer(NodeNumber member);
  // Called while the member takes large changes much more slowly than a majority does.
  void note_bottleneck(NodeNumber member);

  // Called periodically with the number of the log's fsyncs so far, and the time of the last one.
  void note_syncs(uint64_t count, uint64_t last_us, bool are_awaited);

  // Sets the conditions that this node's next reports carry.
  void set_conditions(std::vector<ReportedCondition> own) { conditions_ = std::move(own); }

  // Sets the sizes that this node's next reports carry. Reports them at once if they have grown
  // much, so that the leader plans no move with the former ones.
  void set_room(std::optional<topology::RoomReport> own);

  [[nodiscard]] FsyncMeter& fsyncs() { return fsyncs_; }

  // Returns the time to add to a timeout that spans fsyncs of a majority of `group`. It is 0 with
  // fast disks. Members without a recent report are not expected to be part of that majority.
  [[nodiscard]] uint64_t disk_wait_us(const std::vector<NodeNumber>& group) const;

  // Returns the longest such time of any partition's primary and replicas, as of the last round.
  [[nodiscard]] uint64_t data_disk_wait_us() const { return data_disk_wait_us_; }

  [[nodiscard]] const HealthReports& reports() const { return reports_; }

  [[nodiscard]] const HealthJudge& judge() const { return judge_; }

  // Returns true if most of this node's data links are stuck, and no long command explains that.
  [[nodiscard]] bool has_stuck_links() const;

  // Returns for how long this node has had no control link to the member.
  [[nodiscard]] uint64_t unlinked_us(NodeNumber member) const;

  // Counts the live members that `node` does not reach directly, if it has reported recently.
  [[nodiscard]] std::optional<size_t> unreached_by(NodeNumber node) const;

 private:
  struct Peer {
    LinkMeter meter;
    size_t message_bytes = 0;    // of its largest recent data message; decays with each round
    size_t queued_bytes = 0;     // on the data link
    uint64_t drained_round = 0;  // when that queue last became shorter
    uint64_t report_round = 0;   // when its last report arrived
    uint64_t linked_us = 0;      // when the control link was last open
    LogIndex match{0};           // on the leader: the end of its Raft log
    uint64_t match_round = 0;    // when that log last grew or had the whole map
    bool is_bottleneck = false;  // in this round
    uint64_t slow_fsync_us = 0;  // from its last SlowDisk
    uint64_t slow_round = 0;     // when that arrived
  };

  struct Syncs {
    uint64_t count = 0;
    uint64_t last_us = 0;
    uint64_t round = 0;  // when `count` last grew
    bool are_awaited = false;
  };

  void begin_round(const raft::Raft& raft, const membership::Gossip& gossip, bool is_in_command);
  void report();
  void report_slow_disk();
  [[nodiscard]] uint64_t disk_wait_of(NodeNumber member) const;
  [[nodiscard]] uint64_t find_data_disk_wait_us() const;
  [[nodiscard]] std::vector<NodeNumber> find_stuck_nodes(bool is_busy) const;
  template <class Predicate>
  [[nodiscard]] bool holds_for_most_peers(Predicate holds) const;
  [[nodiscard]] bool has_traffic() const;
  void send_probes(const membership::Gossip& gossip);
  void probe(NodeNumber member, Peer& peer, size_t bytes_min);
  void choose_routes(const membership::Gossip& gossip);
  [[nodiscard]] std::set<NodeNumber> find_without_map(const raft::Raft& raft);
  void on_probe(NodeNumber from, DataProbe message);
  [[nodiscard]] Result<std::optional<Delivery>> on_relayed(NodeNumber from, const Relayed& relayed,
                                                           const membership::Gossip& gossip);
  template <class Message>
  void send(NodeNumber to, const Message& message);

  const Context& context_;
  bus::Links& links_;
  const PeerDirectory& directory_;
  PeerHealth& health_;
  HealthJudge judge_;
  LoadMeter load_;
  Syncs syncs_;
  FsyncMeter fsyncs_;
  uint64_t data_disk_wait_us_ = 0;
  std::vector<ReportedCondition> conditions_;
  std::optional<topology::RoomReport> room_;
  std::map<NodeNumber, Peer> peers_;
  HealthReports reports_;
  uint64_t round_ = 0;
  uint64_t repeats_until_round_ = 0;  // probes are repeated for one window after a lost packet
  uint64_t round_due_us_ = 0;
  std::optional<uint64_t> probes_due_us_;  // until this round's probes are sent
  uint64_t probes_late_us_ = 0;            // how late they were sent
};

}  // namespace quoris::control

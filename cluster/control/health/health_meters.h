// What a node measures for its reports. The meters of links and load take one sample per probe
// round and keep a window of rounds, not of time, so a node that was frozen does not blame its
// peers for that time. Pure.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "cluster/control/health/health_report.h"
#include "cluster/raft/types.h"

namespace quoris::control {

inline constexpr size_t kHealthWindow = 12;  // in probe rounds

// The round trips of one data link.
//
// One probe per round rarely meets a lost packet, whereas a request needs several. So a node that
// suspects loss repeats each probe as soon as its echo is back, and both ends count the slowest of
// those round trips. They take only a moment, so they meet no more stalls or queues than one would.
class LinkMeter {
 public:
  void on_probe(uint64_t now_us);
  // An echo also answers all earlier probes, which may have been lost with a connection.
  void on_echo(uint64_t sent_us, uint64_t now_us);

  // The peer's probe has arrived. A repeated one has the same `sent_us`, on the peer's clock.
  void on_peer_probe(uint64_t sent_us, uint64_t now_us) { follow(peer_series_, sent_us, now_us); }

  // Returns true if the probe whose echo has just arrived may be repeated.
  [[nodiscard]] bool may_repeat() const;

  // Returns true, once, after a fast link's round trip has taken as long as a TCP retransmission.
  [[nodiscard]] bool take_loss() { return std::exchange(has_loss_, false); }

  // The send queue has become shorter, or a large message has arrived.
  void on_progress() { idle_probes_ = 0; }

  // The open probes wait behind a large item, so they repeat the best recent round trip.
  void on_transfer();

  void on_link_down() {
    probes_.clear();
    idle_probes_ = 0;
  }

  // The number of probes that were sent since the last echo or other progress.
  [[nodiscard]] size_t idle_probes() const { return idle_probes_; }

  // The link is open, but almost a whole window of probes is unanswered.
  [[nodiscard]] bool is_stalled() const;

  [[nodiscard]] LinkReport report(NodeNumber peer, uint64_t now_us) const;

 private:
  struct Probe {
    uint64_t sent_us = 0;
    std::optional<uint64_t> answered_us{};
  };

  // The arrivals of one probe and its repetitions.
  struct Series {
    uint64_t sent_us = 0;
    uint64_t arrived_us = 0;  // of the last one
    size_t arrivals = 0;
  };

  void follow(Series& series, uint64_t sent_us, uint64_t now_us);
  [[nodiscard]] size_t unanswered() const;

  std::deque<Probe> probes_;
  size_t idle_probes_ = 0;
  Series own_series_;
  Series peer_series_;
  bool has_loss_ = false;
};

// The load on this node's event loop.
class LoadMeter {
 public:
  struct Sample {
    uint64_t now_us = 0;
    uint64_t cpu_us = 0;   // used so far
    uint64_t late_us = 0;  // of this round
    bool is_in_command = false;
  };

  void add(const Sample& sample);

  // Returns a report without links.
  [[nodiscard]] HealthReport report() const;

 private:
  std::deque<Sample> samples_;
  // Covers two windows, because peers still report slow probes for one window after a command.
  std::bitset<2 * kHealthWindow> in_command_;
};

// The time that this node's disk steadily takes for an fsync. An idle disk keeps its last value.
class FsyncMeter {
 public:
  // The timeouts already allow for fsyncs up to the first value. A disk that takes longer than the
  // second is stalled rather than slow, and timeouts grow no further.
  static constexpr uint64_t kFastUs = 50'000;
  static constexpr uint64_t kSlowestUs = 1'000'000;

  void add(uint64_t fsync_us);

  // Raft's writes count too, because an election may precede all other fsyncs.
  // REQUIRES: no other write of Raft is in progress.
  void begin_raft_write(const raft::Persist& write, uint64_t now_us);
  void end_raft_write(uint64_t now_us);

  // The shorter of the last two fsyncs, so that a single stall changes no timeout.
  [[nodiscard]] uint64_t steady_us() const { return steady_us_; }

 private:
  std::optional<uint64_t> last_us_;
  uint64_t steady_us_ = 0;
  uint64_t write_began_us_ = 0;
  uint64_t write_fsyncs_ = 0;  // 0: no write is being timed
};

}  // namespace quoris::control

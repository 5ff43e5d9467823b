// The measurements in a HealthReport. Both meters take one sample per probe round and keep a window
// of rounds, not of time, so a node that was frozen does not blame its peers for that time. Pure.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "cluster/control/health/health_report.h"

namespace quoris::control {

inline constexpr size_t kHealthWindow = 12;  // in probe rounds

// The round trips of one data link.
class LinkMeter {
 public:
  void on_probe(uint64_t now_us);
  // An echo also answers all earlier probes, which may have been lost with a connection.
  void on_echo(uint64_t sent_us, uint64_t now_us);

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

  [[nodiscard]] size_t unanswered() const;

  std::deque<Probe> probes_;
  size_t idle_probes_ = 0;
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

}  // namespace quoris::control

// The messages of health_monitor.h.
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "cluster/control/health/health_report.h"
#include "cluster/control/messages.h"

namespace quoris::control {

// A probe and its echo use the data link, so they wait behind whatever requests wait behind.
struct DataProbe {
  uint64_t sent_us = 0;  // on the prober's clock
  bool is_echo = false;
  std::string padding{};

  static constexpr FieldList<&DataProbe::sent_us, &DataProbe::is_echo, &DataProbe::padding>
      kFields{};
};

// What the leader and a member may exchange through a third node. Votes are not relayed, so a
// leader is elected only by nodes that reach it directly. The index is on the wire: append only.
using RelayedMessage = std::variant<raft::Append, raft::AppendReply, raft::Heartbeat,
                                    raft::HeartbeatReply, raft::SnapshotChunk, raft::SnapshotReply,
                                    Propose, ProposeAnswer, LeaseRequest, LeaseGrant>;

// Names both processes, so that a relayed message does not outlive a restart of either.
struct Relayed {
  NodeNumber from{0};
  BootNumber from_boot{0};
  NodeNumber to{0};
  BootNumber to_boot{0};
  std::string message{};  // encode_fields() of a RelayedMessage

  static constexpr FieldList<&Relayed::from, &Relayed::from_boot, &Relayed::to, &Relayed::to_boot,
                             &Relayed::message>
      kFields{};
};

// A node sends this in each probe round while its FsyncMeter shows a slow disk.
struct SlowDisk {
  uint64_t fsync_us = 0;

  static constexpr FieldList<&SlowDisk::fsync_us> kFields{};
};

using HealthMessages =
    bus::MessageTable<bus::Row<"DATA-PROBE", 80, bus::LinkKind::data, DataProbe>,
                      bus::Row<"HEALTH", 81, bus::LinkKind::control, HealthReport>,
                      bus::Row<"RELAYED", 82, bus::LinkKind::control, Relayed>,
                      bus::Row<"SLOW-DISK", 83, bus::LinkKind::control, SlowDisk>>;

}  // namespace quoris::control

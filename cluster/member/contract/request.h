// A client request in a cluster: the command that the server submits, and its outcome.
// Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/attachment.h"
#include "base/consistency.h"
#include "base/ids.h"
#include "cluster/member/contract/order.h"

namespace quoris::member {

// How a request ended. The values are sent between nodes, so only append new ones.
enum class Outcome : uint8_t {
  done = 1,         // the reply is available
  refused = 2,      // the request did not run, and may be retried
  uncertain = 3,    // the request may have run, or may still take effect
  unavailable = 4,  // the request did not run, and retries would fail for a while
  busy = 5,         // did not run, because a script blocks a node
  // The coordinator never returns the following outcomes to callers.
  overtaken = 6,   // the request did not run, but a later one of its connection did
  unknown = 7,     // the primary can't tell whether an earlier attempt has run
  redirected = 8,  // a script needs keys of another partition, or a bundle must expand
  pending = 9,     // the request still waits, and its timeout starts again
  // Callers get this outcome, but it is never sent.
  harmful = 10,  // a read has stalled or crashed its primary, and must not be repeated
};

// The setting `request-timeout`, and the timeouts that follow from it. All other durations of the
// data path are in timing.h, which also checks how the two relate.
struct Timeouts {
  static constexpr uint64_t kMinUs = 1'500'000;
  // The default is longer than a failover and shorter than the timeouts of client libraries.
  static constexpr uint64_t kDefaultUs = 2'500'000;
  static constexpr uint64_t kMaxUs = 30'000'000;
  // A failover takes an election, a commit of the map, and a takeover. Each waits for fsyncs.
  static constexpr uint64_t kDiskWaitsPerFailover = 3;

  // How long a request waits for a primary without progress.
  uint32_t request_us = kDefaultUs;
  // The time that slow disks add to each timeout that spans fsyncs. `request_us` includes it for
  // each step of a failover.
  uint32_t disk_wait_us = 0;

  [[nodiscard]] static constexpr Timeouts from_ms(int64_t ms) {
    return {static_cast<uint32_t>(ms * 1'000)};
  }

  [[nodiscard]] constexpr Timeouts with_disk_wait(uint64_t us) const {
    return {.request_us = static_cast<uint32_t>(configured_us() + kDiskWaitsPerFailover * us),
            .disk_wait_us = static_cast<uint32_t>(us)};
  }

  [[nodiscard]] constexpr uint64_t configured_us() const {
    return request_us - kDiskWaitsPerFailover * disk_wait_us;
  }

  // A transaction across partitions waits longer: it may have to wait for any node's failover.
  [[nodiscard]] constexpr uint64_t transaction_us() const { return request_us + 2'000'000; }

  // The sequencer refuses a transaction that has waited this long for a partition, and a primary
  // refuses the requests of a queue that has stalled this long. Both do so before the coordinator
  // gives up, so that the client learns that its request did not run.
  [[nodiscard]] constexpr uint64_t set_aside_us() const { return transaction_us() - 400'000; }

  [[nodiscard]] constexpr uint64_t stalled_queue_us() const { return uint64_t{request_us} * 4 / 5; }

  // A script fails if it still meets new keys after this time, because others wait for its locks.
  [[nodiscard]] constexpr uint64_t key_search_us() const { return uint64_t{request_us} * 4 / 5; }

  // Locks without a prepare record are dropped after this time if requests wait for them.
  [[nodiscard]] constexpr uint64_t abandoned_lock_us() const {
    return (configured_us() < kDefaultUs ? configured_us() : kDefaultUs) * 3 / 5 + disk_wait_us;
  }

  // A coordinator sends its floor only with a request, so its last results stay in the result
  // tables when it becomes idle. They are dropped after this time.
  [[nodiscard]] constexpr uint64_t idle_result_us() const { return uint64_t{request_us} * 6; }

  // How long a node that closes its client connections waits for their last replies.
  [[nodiscard]] constexpr uint64_t last_reply_us() const { return request_us + 500'000; }
};

class Segment;

// A client command, addressed to the primary of its keys or to the sequencer.
struct Command {
  uint64_t connection = 0;
  PartitionIndex partition{0};
  Level read = Level::quorum;
  Level write = Level::quorum;
  bool is_read = false;  // the command is read-only
  std::string content;   // opaque bytes for the Executor
  // For a read that replicas may answer: `key` is its only key, or `has_keys` is set if several.
  std::string key = {};
  bool has_keys = false;
  // True for the internal reads of WAIT and similar commands, which may outlive their command.
  bool is_probe = false;
  uint64_t timeout_us = 0;       // 0: the coordinator applies its Timeouts
  Attachments attachments = {};  // the script bodies that `content` refers to, each once
  // For a read that spans partitions (such as MGET): all of them, `partition` included. They must
  // have the same primary. Such a read is sent at once or not at all, and is never retried.
  std::vector<PartitionIndex> batched = {};
  // Identifies the scripts of a command that its primary may redirect to the sequencer; else 0.
  uint64_t script = 0;
  bool runs_script = false;  // the command is a script or a MULTI with one, so it may never end
  // This is a blocking command that has found data in place, or a segment with one. It never runs
  // again as a request: if a failover has undone it, see Requests::resume_lane().
  bool may_block = false;
  Order order = {};
  uint64_t ticket = 0;  // set by the coordinator: the entry in its connection's list
  uint64_t now_us = 0;  // the monotonic time, if the submitter has just read it; else 0
  // The commands of a bundle, in case its primary wants them singly. Valid as long as `Ended` is.
  Segment* bundle = nullptr;
};

// Receives a command's outcome. The event loop calls this callback later, never during submit().
using Ended = std::function<void(Outcome outcome, std::string&& reply)>;

// A command on the local fast path: it runs at once, because its client's node is the primary.
struct LocalRun {
  uint64_t before = 0;  // the partition's change count before the command
  Level read = Level::quorum;
  Level write = Level::quorum;
  bool is_read = false;  // the command is flagged read-only, though it may expire keys
  bool is_first = true;  // the connection has no pending request in the partition
};

}  // namespace quoris::member

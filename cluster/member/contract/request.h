// A client request in a cluster: the command that the server submits, and its outcome.
// Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/attachment.h"
#include "base/consistency.h"
#include "base/ids.h"

namespace quoris::member {

// Ordinals are on the wire: append only.
enum class Outcome : uint8_t {
  done = 1,         // the reply is available
  refused = 2,      // it did not run, and may be retried
  uncertain = 3,    // it may have run, or may still take effect
  unavailable = 4,  // like refused, but retries would fail for a while
  busy = 5,         // like unavailable, because a script blocks a node; never on the wire
  // The last two answer a retry, and only the coordinator sees them.
  overtaken = 6,  // it did not run, and a later request of its connection did
  unknown = 7,    // the primary can't tell whether an earlier attempt has run
};

// How long a request waits for a primary without progress. This is longer than a failover and
// shorter than the timeouts of client libraries.
inline constexpr uint64_t kRequestUs = 2'500'000;

// A client command, addressed to the primary of its keys.
struct Command {
  uint64_t connection = 0;
  PartitionIndex partition{0};
  Level read = Level::quorum;
  Level write = Level::quorum;
  bool is_read = false;  // the command is read-only
  std::string content;   // opaque bytes for the Executor
  // For a read that replicas may also answer: its only key, or a flag that it has several keys.
  std::string key = {};
  bool has_keys = false;
  // A probe only checks the replicas' progress, and may outlive the wait that started it.
  bool is_probe = false;
  uint64_t timeout_us = kRequestUs;
  Attachments attachments = {};  // what `content` refers to by name, each once
};

// Receives a command's outcome. Called from a turn, never from inside the submitting call.
using Ended = std::function<void(Outcome outcome, std::string&& reply)>;

// A command on the local fast path: it runs at once, because its client's node is the primary.
struct LocalRun {
  uint64_t before = 0;  // the partition's change count before the command
  Level read = Level::quorum;
  Level write = Level::quorum;
  bool is_read = false;  // by command type, even if it changes data
  bool is_first = true;  // its connection has no open request in the partition
};

}  // namespace quoris::member

// A client's request in a cluster: what the server gives to the data path, and what comes of it.
// Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/consistency.h"
#include "base/ids.h"

namespace quoris::member {

// Ordinals are on the wire: append only.
enum class Outcome : uint8_t {
  done = 1,         // the answer is there
  refused = 2,      // it surely did not happen: it may be asked again
  uncertain = 3,    // it may have happened, and may yet take effect
  unavailable = 4,  // as refused, and asked again it would be so for a while
  busy = 5,         // as hopeless, because a script blocks a node. Never sent to another node
  // The last two answer a retry, and only the coordinator sees them.
  overtaken = 6,  // it has not happened, and a later request of its connection has
  unknown = 7,    // the primary can't tell whether an earlier attempt has run
};

// How long a request waits for a primary without progress. Above a failover, below what client
// libraries wait.
inline constexpr uint64_t kRequestUs = 2'500'000;

// A command of a client, for the primary of its keys.
struct Command {
  uint64_t connection = 0;
  PartitionIndex partition{0};
  Level read = Level::quorum;
  Level write = Level::quorum;
  bool is_read = false;  // it can't change anything
  std::string content;   // for the executor
  // Of a read that copies may answer, too: the only key that it is about, or that it has several.
  std::string key = {};
  bool has_keys = false;
  // It only finds out how far the copies are, and may outlast the wait that it was asked for.
  bool is_probe = false;
  uint64_t timeout_us = kRequestUs;
};

// The fate of a command. Called from a turn, never from within the call that gave it.
using Ended = std::function<void(Outcome outcome, std::string&& reply)>;

// A command that runs in place: at once, on the node of its client, which is the primary.
struct LocalRun {
  uint64_t before = 0;  // the partition's number of changes before it
  Level read = Level::quorum;
  Level write = Level::quorum;
  bool is_read = false;  // by its kind, whatever it changes
  bool is_first = true;  // its connection has no open request in the partition
};

}  // namespace quoris::member

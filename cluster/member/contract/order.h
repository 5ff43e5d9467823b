// What the coordinator needs to know to keep a connection's order. Pure.
// docs/internals/requests.md, "Order of a connection".
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "base/write_rank.h"

namespace quoris::member {

// The things that a connection starts. They are the rows and columns of the order table
// (cluster/data/coordinator/order_table.h).
enum class Work : uint8_t {
  // --- held at the coordinator until they may start
  request,      // a request to the primary of one partition
  script,       // such a request that runs a script, and so may publish or be redirected
  transaction,  // a request to the sequencer
  message,      // a PUBLISH behind open writes
  // --- commands that are open while they send requests
  plan,          // needs several rounds, or changes the connection when it ends
  split_read,    // has one request per partition, and may have to be sent again
  batched_read,  // the same, with one request per primary
  // --- only asked about, because they end at once
  command,        // the routing of a data command
  local_command,  // a command that runs on the client's node
  local_data,     // a local command that uses keys or functions, such as MIGRATE and SAVE
  local_read,     // a read that runs on the client's node, on its replica of a partition
  publish,        // a local command that publishes a message
  hint,
};

// Says whether a request for one partition may go to the sequencer instead. If all members support
// delegation, every command may that is no script and is not marked `never`.
enum class Sequencing : uint8_t {
  never,
  if_replicated,  // its values may be large, so the sequencer's node must have a replica
  always,
  if_delegated,  // it may write far more than its arguments
};

struct Order {
  WriteRank rank = WriteRank::none;
  // The lowest rank among the writes of a MULTI, whose `rank` is the highest.
  WriteRank lower_rank = WriteRank::none;
  // Set by the coordinator if `rank` is inherited: the rank that the write had before.
  WriteRank own_rank = WriteRank::none;
  // Set by the coordinator if writes of a lower rank to the same key follow directly: their lowest.
  WriteRank group_rank = WriteRank::none;
  bool is_strict = false;  // strict-order: it follows all earlier work of its connection
  bool is_voted = false;   // set by the coordinator for a read at ALL, on which replicas vote
  // A script that has returned from the sequencer. It is ordered like a transaction against all
  // work outside its lane, because it may be redirected again.
  bool is_fence = false;
  Sequencing sequencing = Sequencing::never;
  std::optional<Slot> slot = {};  // empty if the request may use any key of its partition
  uint64_t key = 0;               // a hash of its only key and its database; else 0

  [[nodiscard]] WriteRank lowest_rank() const {
    return lower_rank == WriteRank::none ? rank : lower_rank;
  }
};

// One piece of a connection's work. Requests, scripts, local reads and hints have a partition.
struct OrderedWork {
  Work kind = Work::request;
  PartitionIndex partition{0};
  Order order = {};

  [[nodiscard]] bool is_for_partition() const { return kind <= Work::script; }
};

// A part of a connection's held work.
enum class Held : uint8_t {
  none,
  suffix,  // all from the first work that nothing has overtaken, so that a prefix runs
  all,
};

// Names an entry in a connection's list of open work.
struct Ticket {
  uint64_t connection = 0;
  uint64_t number = 0;  // 0: no entry
};

}  // namespace quoris::member

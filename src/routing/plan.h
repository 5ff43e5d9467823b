// Plan: how one command becomes requests to primaries, and how their responses become its reply.
//
// A plan is a state machine without I/O. Each call returns the next Step, which the Driver
// (driver.h) carries out. A plan is never called again after it has replied or its client has gone.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/env.h"
#include "base/key_layout.h"
#include "cluster/member/contract/request.h"
#include "cluster/member/contract/transactions.h"
#include "cluster/topology/client_directory.h"
#include "cluster/topology/cluster_map.h"
#include "command/table.h"
#include "server/connection/transaction.h"
#include "server/runtime/caller.h"
#include "server/stats/level_counts.h"
#include "server/storage/memory_incidents.h"

namespace quoris::server {

// A request for the primary of one partition.
struct Request {
  member::Command command;  // the Driver sets command.connection
  // The consistency level under which statistics count the request; empty for internal requests.
  std::optional<AskedAt> counted = {};
  bool is_ordered = true;  // if false, the connection's other requests don't wait for this one
  bool is_part_of_read = false;  // it runs beside the other parts, even with strict order

  // Returns a request on behalf of a client. `content` is a RemoteRequest (remote_request.h).
  [[nodiscard]] static Request of(const Consistency& levels, PartitionIndex partition, bool is_read,
                                  std::string content);

  // Returns an internal read that is answered once the replicas that `level` needs have caught up.
  [[nodiscard]] static Request probe(Level level, PartitionIndex partition, std::string content);

  // Lets the primary send the request on to the sequencer. `script` is from script_id(), or 0.
  void allow_redirect(uint64_t script);

  // Lets replicas answer this read if the primary does not respond.
  void allow_replicas(std::string_view first_key, size_t key_count);
};

// Returns a hash that identifies the command's script or function, or 0 if it runs none.
[[nodiscard]] uint64_t script_id(const command::Command& command,
                                 std::span<const std::string_view> arguments);

// Returns the level for a write sent to a primary. ANY becomes QUORUM, so the write isn't lost.
[[nodiscard]] inline Level write_level(const Consistency& levels) {
  return levels.write == Level::any ? Level::quorum : levels.write;
}

[[nodiscard]] inline AskedAt asked_at(const Consistency& levels, bool is_write) {
  return {.level = is_write ? levels.write : levels.read, .is_write = is_write};
}

struct Response {
  member::Outcome outcome = member::Outcome::done;
  std::string reply;  // the executor's answer if the outcome is `done`, otherwise a RESP error

  // Returns true for an error reply. REQUIRES: `reply` is RESP; binary data may begin with '-' too.
  [[nodiscard]] bool is_error() const { return reply.starts_with('-'); }

  [[nodiscard]] bool is_memory_error() const { return server::is_memory_error(reply); }
};

using Responses = std::span<const Response>;

// Takes the reply of a command that has no slot of its own in its connection's output.
using ReplyCallback = std::function<void(std::string&& reply)>;

// A command that a plan has run itself, so that no node has recorded it yet.
struct RanCommand {
  QueuedCommand command;
  bool has_failed = false;
  uint64_t nanoseconds = 0;
  size_t reply_bytes = 0;
};

namespace step {

// Sends requests. The plan gets all responses at once, in the order of the requests.
struct Send {
  std::vector<Request> requests;  // if empty, the plan waits for its timeout
};

// Like Send, for a read that may have to be sent again (docs/internals/transactions.md). The plan
// gets no responses if it must send the read again because an earlier read of its connection has
// done so.
struct SendSplitRead {
  std::vector<Request> requests;
  bool is_batched = false;  // there is one request per primary
  // If set, gets the responses at once, and returns the requests that validate them. The plan then
  // gets the responses of both rounds.
  std::function<std::vector<Request>(std::span<Response>)> validation = {};
};

// Like Send, for one request that may take an element for the client. The request is cancelled if
// the client hangs up before it is answered, because nobody would receive the element.
struct SendPop {
  Request request;
  // If set, the request runs at once on this node if it can, and this is called when it has.
  std::function<void()> on_run = {};
};

// The plan has blocked its client (Clients::block()), so the reply no longer goes to the command's
// slot. The slot is freed, which lets pushes pass, and the plan is called again at once.
struct Block {};

// Asks all nodes for an fsync. The plan gets the reports that arrive in time (fsync_reports.h).
struct AskFsync {
  uint64_t timeout_us = 0;
};

struct Pause {
  uint64_t us = 0;
};

// Calls the plan again at the start of the next event loop turn, where it may run local commands.
struct NextTurn {};

// The same, once the connection's earlier writes and messages have ended.
struct AwaitWrites {};

// Stores a function in `*resume` that calls the plan again.
struct Suspend {
  std::function<void()>* resume = nullptr;
};

struct Reply {
  std::string bytes;
  std::vector<RanCommand> ran = {};
};

}  // namespace step

using Step =
    std::variant<step::Send, step::SendSplitRead, step::SendPop, step::Block, step::AskFsync,
                 step::Pause, step::NextTurn, step::AwaitWrites, step::Suspend, step::Reply>;

// Returns the step that sends one request.
[[nodiscard]] Step send_one(Request request);

// The inputs that a plan may read during one call.
struct PlanContext {
  const Caller& client;
  Consistency levels;  // the connection's consistency levels when the command arrived
  const topology::ClusterMap& map;
  const KeyLayout& key_layout;
  Rng& rng;
  // Set to this node if the client queries each node separately (client mode `slots`).
  std::optional<NodeNumber> only_primary = {};
  // If set, `only_primary` also answers for the partitions for which it is the proxy.
  std::optional<topology::ClientDirectory> directory = {};
  size_t stored_partitions = SIZE_MAX;  // fewer than the map has, until this node has forked

  [[nodiscard]] uint32_t partition_count() const {
    return static_cast<uint32_t>(std::min(map.partitions.size(), stored_partitions));
  }

  // Returns the partitions that a keyless command such as DBSIZE covers, in ascending order.
  [[nodiscard]] std::vector<PartitionIndex> scope() const;
};

class Plan {
 public:
  Plan() = default;
  Plan(const Plan&) = delete;
  Plan& operator=(const Plan&) = delete;
  // A plan may outlive the node, so its destructor must not access the node.
  virtual ~Plan() = default;

  // Returns the first step. The command's arguments are valid only during this call.
  [[nodiscard]] virtual Step start(const PlanContext& context) = 0;
  [[nodiscard]] virtual Step next(const PlanContext& context, Responses responses) = 0;

  // Returns true if the connection's next command must wait for this plan's reply. A plan that
  // sends several rounds of requests needs this, or later commands would overtake it. The Driver
  // asks after start().
  [[nodiscard]] virtual bool holds_connection() const { return true; }

  // Returns the reply to send when the timeout given to Driver::run() expires.
  [[nodiscard]] virtual std::string timeout_reply() const { return {}; }

  // Called instead of next() if the client has gone.
  virtual void cancel() {}
};

}  // namespace quoris::server

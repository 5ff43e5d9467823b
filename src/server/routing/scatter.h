// Scatter: commands that concern several partitions, split and merged: those with keys that lie
// apart (MGET, DEL), and those about the whole database (KEYS, SCAN, DBSIZE, FLUSHALL).
//
// Each partition's part is one command there, so each key is changed at once, but not all of them.
// Where a part can't be had the whole is an error: never fewer keys in silence. Of a write that was
// done in part only the error says that it may have happened.
// SCAN's cursor has the partition above the place within it; both together stay below 2^53, because
// some clients keep numbers as doubles.
// REQUIRES: the cluster has more than one partition.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "command/table.h"
#include "resp/reply_writer.h"
#include "server/connection/replies.h"
#include "server/routing/gathering.h"

namespace quoris::server {

class Connections;
class Router;
class Runtime;
class Session;

class Scatter {
 public:
  Scatter(Runtime& runtime, Connections& connections, Router& router)
      : runtime_(runtime), connections_(connections), router_(router) {}

  // `command`'s row says Routing::scattered.
  void run(Session& session, const command::Command& command,
           std::span<const std::string_view> arguments, resp::ReplyWriter& reply);

 private:
  using Arguments = std::span<const std::string_view>;

  // A SCAN on its way through the partitions.
  struct Walk {
    SlotId slot;
    Level level = Level::quorum;
    std::vector<std::string> words;  // of the command
    size_t wanted = 0;               // keys, more or less
    uint32_t partition = 0;          // where it goes on
    uint64_t place = 0;              // within that partition
    size_t at_once = 0;              // partitions that are asked next
    size_t found = 0;
    std::string keys;  // as they are sent
  };

  // A RANDOMKEY on its way.
  struct Pick {
    SlotId slot;
    Level level = Level::quorum;
    unsigned tries_left = 0;
  };

  // For a command that asks in several rounds: the connection's next one waits for the last.
  [[nodiscard]] SlotId begin_rounds(Session& session);
  void split_keys(Session& session, const command::Command& command, Arguments arguments,
                  resp::ReplyWriter& reply);
  void ask_all(Session& session, const command::Command& command, Arguments arguments);
  void scan(Session& session, Arguments arguments, resp::ReplyWriter& reply);
  void walk_on(const Session& session, const std::shared_ptr<Walk>& walk);
  void end_walk(const Walk& walk);
  void pick_random(const Session& session, const Pick& pick);
  void pick_in(const Pick& pick, std::span<const PartitionIndex> partitions,
               std::span<const Gathering::Part> sizes);
  [[nodiscard]] std::string request(const Session& session, Arguments arguments) const;
  void answer(SlotId slot, std::string_view reply);

  Runtime& runtime_;
  Connections& connections_;
  Router& router_;
};

}  // namespace quoris::server

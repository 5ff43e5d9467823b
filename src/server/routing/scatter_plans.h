// The plans of commands that concern several partitions, chosen by CommandSpec::split. Pure.
//
// Each partition runs its part as one command: a part is atomic, the whole is not. If a part fails,
// the reply is an error, never a result with keys missing.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "command/table.h"
#include "resp/reply_writer.h"
#include "server/routing/plan.h"

namespace quoris::server {

// The keys of a command, grouped by partition in ascending order.
struct KeyGroups {
  struct Group {
    PartitionIndex partition{0};
    uint32_t size = 0;
  };

  std::vector<Group> groups;
  std::vector<uint32_t> keys;  // the index of each key among all keys, group after group

  // Groups the keys by partition. Every `stride`-th word is a key, starting with the first word.
  [[nodiscard]] static KeyGroups of(std::span<const std::string_view> words, size_t stride,
                                    uint32_t partition_count);
};

// Returns true if replicas may answer a read of the key.
using ReplicaFilter = std::function<bool(std::string_view key)>;

// Returns true if the command is a read that one primary can run for several partitions at once.
[[nodiscard]] bool is_batchable(const command::Command& command);

// Whether a read such as MGET is sent as one request per primary instead of one per partition.
enum class Batching : uint8_t { never, if_cheaper, always };

struct ScatterOptions {
  ReplicaFilter filter = {};  // without a filter, only primaries answer
  Batching batching = Batching::never;
  bool is_isolated = false;    // the read must not show half of a transaction
  bool follows_reads = false;  // the connection has open split reads
  bool is_strict = false;      // the connection's next command waits for the reply
};

// Plans a command that spans partitions; returns null and writes an error for invalid arguments.
// REQUIRES: the command has a Split; partitions > 1.
[[nodiscard]] std::unique_ptr<Plan> plan_scatter(const command::Command& command,
                                                 std::span<const std::string_view> arguments,
                                                 ScatterOptions options, resp::ReplyWriter& reply);

}  // namespace quoris::server

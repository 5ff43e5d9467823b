#include "server/exec/transaction_memory.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace quoris::server {
namespace {

// These commands allocate about as much as their request, and have short replies. The lists only
// spare common transactions the undo log: a command that is missing here is still handled safely.
constexpr auto kInertInQueue = std::to_array<std::string_view>(
    {"dbsize",  "echo", "exists", "getbit",    "hexists", "hlen",     "info",  "llen",
     "ping",    "pttl", "scard",  "sismember", "strlen",  "time",     "ttl",   "type",
     "unwatch", "xlen", "zcard",  "zcount",    "zrank",   "zrevrank", "zscore"});

// These commands about the node keep their place, because they read data or later commands depend
// on them. An abort may leave their changes to the script cache.
constexpr auto kInPlaceInQueue = std::to_array<std::string_view>(
    {"client|caching", "function|dump", "function|list", "memory|usage", "script|exists",
     "script|flush", "script|load"});

constexpr auto kPlainWritesInQueue = std::to_array<std::string_view>(
    {"decr",   "decrby", "del",    "flushall", "flushdb", "hdel",        "hincrby", "hincrbyfloat",
     "hmset",  "hset",   "hsetnx", "incr",     "incrby",  "incrbyfloat", "lpush",   "lrem",
     "lset",   "ltrim",  "mset",   "msetnx",   "persist", "pfadd",       "psetex",  "publish",
     "rpush",  "sadd",   "select", "setex",    "setnx",   "spublish",    "srem",    "swapdb",
     "unlink", "xack",   "xadd",   "xdel",     "xtrim",   "zadd",        "zincrby", "zrem"});

constexpr auto kGrowingInQueue =
    std::to_array<std::string_view>({"expire", "expireat", "pexpire", "pexpireat", "smove"});

static_assert(std::ranges::is_sorted(kGrowingInQueue));
static_assert(std::ranges::is_sorted(kInertInQueue));
static_assert(std::ranges::is_sorted(kInPlaceInQueue));
static_assert(std::ranges::is_sorted(kPlainWritesInQueue));

QueuedKind queued_kind_of(const command::Command& command) {
  const std::string_view name = command.full_name;
  if (name == "set") return QueuedKind::set;
  if (std::ranges::binary_search(kInertInQueue, name)) return QueuedKind::inert;
  if (std::ranges::binary_search(kPlainWritesInQueue, name)) return QueuedKind::plain_write;
  if (std::ranges::binary_search(kGrowingInQueue, name)) return QueuedKind::growing;
  if (std::ranges::binary_search(kInPlaceInQueue, name)) return QueuedKind::inert;
  if (changes_functions(command)) return QueuedKind::refusable;
  if (command.spec->handler == nullptr) return QueuedKind::irreversible;
  return command.may_change_data() ? QueuedKind::refusable : QueuedKind::read;
}

}  // namespace

bool changes_functions(const command::Command& command) {
  return command.has(command::write) && command.full_name.starts_with("function|");
}

TransactionMemory::TransactionMemory(const command::CommandTable& commands)
    : kinds_(commands.size()) {
  for (uint32_t index = 0; index < kinds_.size(); ++index) {
    kinds_[index] = queued_kind_of(commands.at(index));
  }
}

}  // namespace quoris::server

#include "server/routing/bundles/batchable_writes.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace quoris::server {

namespace {

constexpr auto kBatchableWrites = std::to_array<std::string_view>({"APPEND",
                                                                   "DECR",
                                                                   "DECRBY",
                                                                   "DEL",
                                                                   "EXPIRE",
                                                                   "EXPIREAT",
                                                                   "GEOADD",
                                                                   "HDEL",
                                                                   "HINCRBY",
                                                                   "HMSET",
                                                                   "HSET",
                                                                   "HSETNX",
                                                                   "INCR",
                                                                   "INCRBY",
                                                                   "LINSERT",
                                                                   "LPOP",
                                                                   "LPUSH",
                                                                   "LPUSHX",
                                                                   "LREM",
                                                                   "LSET",
                                                                   "LTRIM",
                                                                   "PERSIST",
                                                                   "PEXPIRE",
                                                                   "PEXPIREAT",
                                                                   "PFADD",
                                                                   "PSETEX",
                                                                   "RPOP",
                                                                   "RPUSH",
                                                                   "RPUSHX",
                                                                   "SADD",
                                                                   "SET",
                                                                   "SETEX",
                                                                   "SETNX",
                                                                   "SREM",
                                                                   "UNLINK",
                                                                   "XACK",
                                                                   "XADD",
                                                                   "XCLAIM",
                                                                   "XDEL",
                                                                   "XTRIM",
                                                                   "ZADD",
                                                                   "ZINCRBY",
                                                                   "ZPOPMAX",
                                                                   "ZPOPMIN",
                                                                   "ZREM",
                                                                   "ZREMRANGEBYLEX",
                                                                   "ZREMRANGEBYRANK",
                                                                   "ZREMRANGEBYSCORE"});

}  // namespace

BatchableWrites::BatchableWrites(const command::CommandTable& commands) {
  for (const std::string_view name : kBatchableWrites) {
    const size_t index = commands.find_original(name)->index;
    by_index_.resize(std::max(by_index_.size(), index + 1));
    by_index_[index] = true;
  }
}

}  // namespace quoris::server

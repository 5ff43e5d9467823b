// UnconfirmedReplies: the output of one session of a sharded standby that has yet to be confirmed.
//
// A reply may show a write whose predecessors have not reached their partitions. So it waits for a
// *round* that begins after it: see sites/replicaof/standby_order.h. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/byte_chain.h"

namespace quoris::server {

class UnconfirmedReplies {
 public:
  // The bytes leave after all earlier ones, and not before this round is confirmed.
  void add(ByteChain&& bytes, uint64_t round, uint64_t now_ns) {
    if (parts_.empty() || parts_.back().round < round)
      parts_.push_back({.round = round, .since_ns = now_ns});
    parts_.back().bytes.splice(std::move(bytes));
  }

  // Removes and returns what has waited for this round or an earlier one.
  [[nodiscard]] ByteChain take(uint64_t round) {
    ByteChain bytes;
    auto part = parts_.begin();
    for (; part != parts_.end() && part->round <= round; ++part)
      bytes.splice(std::move(part->bytes));
    parts_.erase(parts_.begin(), part);
    return bytes;
  }

  [[nodiscard]] bool empty() const { return parts_.empty(); }

  // REQUIRES: it is not empty.
  [[nodiscard]] uint64_t oldest_ns() const { return parts_.front().since_ns; }

  [[nodiscard]] size_t memory() const {
    size_t bytes = 0;
    for (const Part& part : parts_) bytes += part.bytes.memory();
    return bytes;
  }

 private:
  struct Part {
    uint64_t round = 0;
    uint64_t since_ns = 0;
    ByteChain bytes = {};
  };

  std::vector<Part> parts_;
};

}  // namespace quoris::server

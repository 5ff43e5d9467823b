// Subscriptions: what one connection is subscribed to.
//
// Changed by PubSub only, which keeps the other direction. Also where messages to the connection
// are put while a command of its own runs: in front of the command's reply, for a message within a
// reply would take the place of one of its elements.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/byte_chain.h"

namespace quoris::server {

struct Subscriptions {
  using Names = std::set<std::string, std::less<>>;

  Names channels;
  Names patterns;
  Names shard_channels;
  size_t name_bytes = 0;

  [[nodiscard]] size_t total() const {
    return channels.size() + patterns.size() + shard_channels.size();
  }

  [[nodiscard]] size_t memory() const {
    // A name is also in the node's table of channels, with a map of its subscribers.
    constexpr size_t kTreeNodesBytes = 64 + 112 + 48;
    return sizeof(Subscriptions) + total() * kTreeNodesBytes + 2 * name_bytes;
  }

  // From here on `out` collects the reply of a command, and inbox() what comes before it.
  void hold_reply(ByteChain& out) {
    ahead_ = std::move(out);
    holding_ = true;
  }

  void release_reply(ByteChain& out) {
    ahead_.splice(std::move(out));
    out = std::move(ahead_);
    holding_ = false;
  }

  [[nodiscard]] bool holds_reply() const { return holding_; }

  // What comes before the reply so far.
  [[nodiscard]] ByteChain take_ahead() { return std::exchange(ahead_, {}); }

  // The text of the session's queue that ends before the reply, if the running command has opened a
  // slot (Replies).
  std::optional<uint64_t> place;

  // Where messages go; `out`: the session's output.
  [[nodiscard]] ByteChain& inbox(ByteChain& out) { return holding_ ? ahead_ : out; }

 private:
  ByteChain ahead_;
  bool holding_ = false;
};

}  // namespace quoris::server

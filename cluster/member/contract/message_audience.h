// MessageAudience: tells Replication which nodes need a Pub/Sub message. The server implements it.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/ids.h"

namespace quoris::member {

class MessageAudience {
 public:
  struct Channel {
    std::string_view name;
    bool is_shard = false;
  };

  virtual ~MessageAudience() = default;

  // Called for each message that this node publishes.
  virtual void note_published(uint64_t now_us) = 0;

  // Returns true if the node is sure to have no confirmed subscription that matches the channel.
  [[nodiscard]] virtual bool may_skip(NodeNumber node, Channel channel, uint64_t now_us) const = 0;

  // Returns true if the node has any subscriber, as far as this node knows.
  [[nodiscard]] virtual bool has_subscribers(NodeNumber node) const = 0;
};

}  // namespace quoris::member

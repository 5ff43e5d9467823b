// Listener: a subscriber that reconnects as a library does, and remembers what its current
// connection has received.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/clients/scripted_client.h"

namespace quoris::sim {

class Listener {
 public:
  // A message whose publisher got a successful reply.
  struct Published {
    std::string text;
    Reply reply;
  };

  // Gets the reply that confirmed the subscription of a connection that has ended.
  using OnEnd = std::function<void(const Reply& confirmation)>;

  // `client` must outlive this object.
  Listener(ScriptedClient& client, std::string channel, OnEnd on_end = {});
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // Subscribes, unless the connection is subscribed already. Call it periodically.
  void poll();

  // Calls `report` for the first message that was sent after the subscription and has not arrived,
  // unless the connection turns out to have ended. REQUIRES: no message is still under way.
  void audit(const std::vector<Published>& messages, std::function<void(const Published&)> report);

 private:
  ScriptedClient& client_;
  std::string channel_;
  OnEnd on_end_;
  uint64_t connection_ = 0;
  std::optional<Reply> confirmation_;
  std::set<std::string> received_;
};

}  // namespace quoris::sim

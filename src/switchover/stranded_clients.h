// StrandedClients: ends the waits that a role change would leave unanswered for ever.
//
// Workers and subscribers send nothing while they wait, so only a closed connection makes them look
// for the new master.
#pragma once

#include <optional>
#include <vector>

#include "base/ids.h"
#include "switchover/peer_probe.h"

namespace quoris::server {

struct SwitchoverParts;

class StrandedClients {
 public:
  explicit StrandedClients(SwitchoverParts& node) : node_(node) {}

  // Called on every node when its site begins to follow.
  void release();

  // Called after taking over from a Redis, which would keep its subscribers.
  void release_at(const HostPort& redis);

  void tick();

 private:
  SwitchoverParts& node_;
  std::vector<SessionId> subscribers_;  // closed at the next tick, behind +switch-master
  std::optional<PeerProbe> kill_;
};

}  // namespace quoris::server

// SessionWatch: tells a scenario what its clients can't see: the state of their sessions, and
// whether their requests may have failed.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "sim/clients/scripted_client.h"
#include "sim/observer.h"

namespace quoris::server {
class Session;
}

namespace quoris::sim {

class SessionWatch final : public Observer {
 public:
  explicit SessionWatch(World& world) : world_(world) { world.add_observer(*this); }

  // Returns true if the process that sent `reply` has ended, or may close clients to leave.
  [[nodiscard]] bool has_ended(const Reply& reply) const;

  // Returns the session of that name in the process that sent `reply`, or null.
  [[nodiscard]] const server::Session* find(const Reply& reply, std::string_view name) const;

  // Returns an excuse if, since then, this node has failed a request, has kept commands waiting
  // because the cluster was still forming, or was cut off.
  [[nodiscard]] std::optional<Excuse> excuse_at(size_t node, uint64_t since_us) const;

  // Returns true if, since then, the sequencer or the primary of one of the keys has refused to run
  // a command, for example with -OOM. The client's node does not count such an error.
  [[nodiscard]] bool has_primary_refused(const Words& keys, uint64_t since_us) const;

 private:
  struct Node {
    uint64_t life = 0;
    uint64_t failures = 0;
    uint64_t refusals = 0;
    std::map<Excuse, uint64_t> applied_us;  // when each last applied
  };

  void on_turn(Machine& machine) override;

  World& world_;
  std::map<size_t, Node> nodes_;                   // by machine
  std::map<PartitionIndex, uint64_t> refused_us_;  // the last refusal by each one's primary
};

}  // namespace quoris::sim

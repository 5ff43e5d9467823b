// SessionWatch: tells a scenario what its clients can't see: the state of their sessions, and
// whether any request has failed.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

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

  // Returns an excuse if, since then, a node has counted any error or failed request,
  // has kept commands waiting because the cluster was still forming, or was cut off.
  [[nodiscard]] std::optional<Excuse> excuse_since(uint64_t since_us) const;

 private:
  void on_turn(Machine& machine) override;

  World& world_;
  std::map<std::pair<size_t, uint64_t>, uint64_t> failures_;  // by machine and life
  std::map<Excuse, uint64_t> applied_us_;                     // when each last applied
};

}  // namespace quoris::sim

// FleetClients: clients that push unique values at QUORUM, and the check that none is lost.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "sim/clients/scripted_client.h"
#include "sim/scenarios/platform/fleet.h"

namespace quoris::sim {

class FleetClients {
 public:
  // Gets a description of what went wrong.
  using Report = std::function<void(const std::string&)>;

  enum class Access : uint8_t { read, write };

  // `complain` is called for each read that lacks an acknowledged value, or has a wrong one.
  FleetClients(World& world, Fleet& fleet, Report complain);

  // Keeps writing through random ready members, as behind a load balancer.
  void start();

  // Reads or writes a key of each partition through every running member. `done` gets one of the
  // errors, or an empty string. REQUIRES: a member runs.
  void probe(Access access, const Report& done);

  [[nodiscard]] size_t acknowledged() const;

 private:
  struct Push {
    size_t list = 0;
    Outcome outcome = Outcome::unknown;
    uint64_t ended_us = 0;
  };

  [[nodiscard]] ScriptedClient& client_of(const Machine& machine);
  void push(const Machine& machine, size_t list, const ScriptedClient::Done& done);
  void read(const Machine& machine, size_t list, const ScriptedClient::Done& done);
  void check(size_t list, const Reply& reply);

  World& world_;
  Fleet& fleet_;
  Report complain_;
  SimRng rng_;
  std::vector<std::string> keys_;       // one list in each partition
  std::deque<ScriptedClient> clients_;  // by machine
  std::vector<uint64_t> lives_;         // the process that each client has last talked to
  std::vector<Push> pushes_;            // the index is the value
};

}  // namespace quoris::sim

// FleetClients: clients that push unique values at QUORUM, and the check that none is lost.
//
// The clients of a standby write at its source, and wait until each of its members has the value.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "sim/check/losses.h"
#include "sim/clients/scripted_client.h"
#include "sim/scenarios/platform/fleet.h"

namespace quoris::sim {

class FleetClients {
 public:
  // Gets a description of what went wrong.
  using Report = std::function<void(const std::string&)>;

  enum class Access : uint8_t { read, write };

  // `complain` is called for each read that lacks an acknowledged value, or has a wrong one.
  // `source` is null unless the fleet is a standby.
  FleetClients(World& world, Fleet& fleet, Losses& losses, Report complain, FleetClients* source);

  // Keeps writing through random ready members, as behind a load balancer.
  void start();

  // Keeps writing new keys with a TTL, which the cluster has to evict.
  void fill_cache();

  // Reads or writes a key of each partition through every running member. `done` gets one of the
  // errors, or an empty string.
  void probe(Access access, const Report& done);

  // Returns what is wrong with a reply, or an empty string.
  using Judge = std::function<std::string(const Reply&)>;

  // Sets the search query of this fleet and its standby.
  void set_query(Words query, Judge judge);
  // Like probe(), for that query. Without one it succeeds at once.
  void probe_search(const Report& done);

  [[nodiscard]] size_t acknowledged() const;

  [[nodiscard]] const std::vector<std::string>& keys() const { return keys_; }

 private:
  struct Push {
    size_t list = 0;
    Outcome outcome = Outcome::unknown;
    uint64_t ended_us = 0;
  };

  [[nodiscard]] ScriptedClient& client_of(const Machine& machine);
  using Request = std::function<void(const Machine&, size_t list, const Report&)>;

  void ask_all(const Request& request, const Report& done);
  void push(const Machine& machine, size_t list, const ScriptedClient::Done& done);
  void read(const Machine& machine, size_t list, const ScriptedClient::Done& done);
  void await_arrival(const Machine& machine, size_t list, uint64_t due_us, const Report& done);
  // Returns what is wrong with a list. It must have the values acknowledged before `due_us`.
  [[nodiscard]] std::string fault_in(size_t list, const Reply& reply, uint64_t due_us) const;

  World& world_;
  Fleet& fleet_;
  Losses& losses_;
  Report complain_;
  FleetClients* source_;
  SimRng rng_;
  Words query_;
  Judge judge_;
  std::vector<std::string> keys_;       // one list in each partition
  std::deque<ScriptedClient> clients_;  // by machine
  std::vector<uint64_t> lives_;         // the process that each client has last talked to
  std::vector<Push> pushes_;            // the index is the value
};

}  // namespace quoris::sim

// CarelessOperator: changes a cluster's membership with the real commands, at any moment and at any
// node, and relies on the server to refuse what is dangerous.
//
// It uses FORCE only after the server has refused a REMOVE and stated the cost, and then tells the
// observers. It also does the work around a departure: it follows the map to learn which machines
// are leaving, switches them off when they are no members any more, and undoes what would keep the
// cluster from coming to rest.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/clients/scripted_client.h"
#include "sim/world.h"

namespace quoris::sim {

class CarelessOperator {
 public:
  // Called when a machine begins to depart (true), and when it stays after all (false).
  using OnDeparture = std::function<void(size_t node, bool departs)>;

  // No command is begun or repeated after `until_us`, except those that bring the cluster to rest.
  CarelessOperator(World& world, uint64_t until_us, OnDeparture on_departure);

  // `node` is the index of a machine. Both repeat the command for a few seconds until it succeeds.
  void leave(size_t node) { leave(node, kTries); }

  void remove(size_t node, bool may_force) { remove(node, may_force, kTries); }

  // Sends the command once, to the leader if there is one.
  void tell_leader(const Words& command);

  // Sends one random command that changes the membership, the placement or the leader.
  void do_anything(size_t node);

 private:
  static constexpr int kTries = 16;

  // What is known of the member that runs on a machine.
  struct Known {
    size_t keyspace = 0;
    NodeNumber number{0};
    BootNumber boot{0};
    bool is_superseded = false;  // its number is retired, and may name another node soon
    bool is_dismissed = false;   // it is no member any more, and its machine will be retired
  };

  void leave(size_t node, int tries);
  void remove(size_t node, bool may_force, int tries);
  void force(NodeNumber number);
  void retry(size_t node, int tries, std::function<void()> again);
  void send(std::optional<size_t> to, const Words& command, ScriptedClient::Done done = {});

  // Returns 0 if the machine has not been a member since its disk was emptied.
  [[nodiscard]] NodeNumber number_of(size_t node);
  void watch();
  void follow(size_t node, const topology::ClusterMap& map);
  void clean_up(const topology::ClusterMap& map);

  World& world_;
  uint64_t until_us_;
  OnDeparture on_departure_;
  SimRng rng_;
  std::deque<ScriptedClient> clients_;
  std::vector<Known> known_;      // by machine
  std::set<NodeNumber> removed_;  // REMOVE was sent for these; a FORCE gives all of them up
  size_t open_forces_ = 0;        // that may still take effect
  LogIndex seen_{0};              // the version of the newest map so far
  uint64_t clean_up_us_ = 0;
  // The nodes that the operator has switched off: their numbers by name.
  std::map<std::string, NodeNumber> retired_;
};

}  // namespace quoris::sim

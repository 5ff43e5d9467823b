// Platform: what an orchestrator and its hardware do to a cluster that nobody attends.
//
// Updates look only at readiness, and send no command. They let each stopped process end before
// they start the next. Each public action only queues its steps.
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "sim/scenarios/platform/fleet_faults.h"
#include "sim/scenarios/platform/green_checker.h"
#include "sim/scenarios/platform/step_queue.h"

namespace quoris::sim {

class Platform {
 public:
  Platform(World& world, Fleet& fleet, FleetClients& clients, const GreenChecker& green,
           FleetFaults& faults, StepQueue& steps);

  // Restarts each member in turn. Some volumes move to another machine.
  void restart();
  // Rolls out a new value of a cluster-wide setting, which must apply at the end, and not before.
  void reconfigure();
  // Deletes each member in turn, and then launches an empty one.
  void replace();
  // Launches each empty member first, and deletes an old one when the new one is ready.
  void surge();
  // Adds a member for good, which may split the cluster.
  void grow();
  // Rolls a member's volume back to a snapshot, perhaps while another member is down.
  void restore();
  // Cuts the power of all members. Under `appendfsync always` one stays dead, or one disk goes back
  // in time while another member is behind and the intact ones start late.
  void cause_blackout();
  // Kills a member soon after each start. If the others have room, they must take its replicas.
  void cause_crash_loop();
  // Runs copies of the volumes beside the members, one of which may be stopped.
  void clone();
  // Fills some or all disks, demands reads, and enlarges the disks.
  void fill_disks();
  void damage_files();
  // Leaves members dead, frozen or isolated for a while, perhaps until the cluster has healed.
  void cause_outage();
  // Destroys a member with its disk, demands service from the others, and then replaces it.
  void destroy();

  void await_all_ready();
  // Waits until a probe through all running members succeeds.
  void await_service(FleetClients::Access access);

  // Returns true if the machine's process has a reason to exit.
  [[nodiscard]] bool accept_exit(const Machine& machine, ProcessEvent event);

  [[nodiscard]] bool has_grown() const { return has_grown_; }

 private:
  [[nodiscard]] std::vector<Machine*> shuffled_members();
  // Returns null if every member may have used up its one rejoin of the hour.
  [[nodiscard]] Machine* draw_member_to_rejoin();
  void stop(Machine& machine);
  void kill(Machine& machine);
  void rot_files(Machine& machine);
  void start(Machine& machine);
  void cut_all_power();
  void lose_fsynced_writes(const std::vector<Machine*>& machines);
  void note_shortened(NodeNumber node);
  void crash_again(Machine& machine, NodeNumber node, size_t crashes_left, bool must_heal);
  void note_restored(Machine& machine, NodeNumber node);
  void start_again(Machine& machine);
  void release(Machine& machine);
  void launch_successor(Machine& old, bool keeps_name);
  void await_heal_after(int64_t seconds);
  void await_ready(Machine& machine);
  void destroy_and(const std::function<void()>& end_fault);
  void hold_fault(uint64_t duration_us, const std::function<void()>& end_fault);
  void set_isolated(const Machine& machine, bool is_isolated);

  World& world_;
  Fleet& fleet_;
  FleetClients& clients_;
  const GreenChecker& green_;
  FleetFaults& faults_;
  StepQueue& steps_;
  SimRng rng_;
  std::set<size_t> rejoining_;  // machines that were given a reason to rejoin
  bool has_grown_ = false;
  bool is_probing_ = false;
  std::string probe_error_;
};

}  // namespace quoris::sim

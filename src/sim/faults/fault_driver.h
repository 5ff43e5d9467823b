// FaultDriver: what goes wrong in a run, and when: drawn from the seed alone before the run begins,
// so that it is the same whatever the nodes make of it; and aimed at moments where a name says so.
// Acts come on top, by whoever watches.
//
// Faults begin one after another with pauses between; those that last may overlap. In a cluster
// some of them are for the leader, whoever that is then. At the end of the faulty part everything
// heals, and on_quiet() is called; who was told to leave goes on leaving. Which operations a fault
// excuses is kept: disturbances(). No more than one disk of a voter is lost before others have
// taken its place. The kind `leave` keeps enough members; fault_driver_operator.cc takes no such
// care. fault_driver_cluster.cc has what only a cluster knows, fault_driver_members.cc who comes
// and goes, fault_driver_data.cc what needs shared data, fault_driver_acts.cc what is done by hand.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/clients/asker.h"
#include "sim/clients/client.h"
#include "sim/faults/acts.h"
#include "sim/faults/careless_operator.h"
#include "sim/faults/disturbances.h"
#include "sim/world.h"

namespace quoris::sim {

class FaultDriver final : public Observer {
 public:
  static constexpr size_t kLeader = ~size_t{0};

  // A fault as it is planned.
  struct Planned {
    FaultKind kind = FaultKind::partition;
    size_t node = 0;  // kLeader: who leads then
    uint64_t at_us = 0;
    uint64_t lasts_us = 0;
    uint64_t strength = 0;  // what else is drawn: of 2^64
  };

  struct Options {
    std::vector<FaultKind> kinds;
    uint64_t until_us = 0;           // then all is well
    uint64_t gap_us = 1'500'000;     // mean, between the beginnings of two
    size_t nodes_at_start = 1;       // so many are to stay, or nearly
    std::vector<Planned> plan = {};  // not empty: instead of what the seed would give
  };

  // REQUIRES: all outlive this.
  FaultDriver(World& world, const Options& options);

  // Clients of a node are cut off with it; those that ask every node keep their way to the others.
  void add_client(const SimClient& client);

  void start();

  // Plays a fault now. It ends after `lasts_us`.
  void begin(const Planned& planned);

  // It is played when its time comes, if nothing hinders it then. REQUIRES: that is not past.
  void add_act(const Act& act);

  // Why this can't be done as things are; empty: it can.
  [[nodiscard]] std::string_view hindrance(const Act& act);

  // By hand, and not mended yet.
  [[nodiscard]] bool is_cut_by_hand(size_t node) const { return !cut_by_hand_[node].empty(); }

  // What the faults excuse.
  [[nodiscard]] const Disturbances& disturbances() const { return disturbances_; }

  [[nodiscard]] Disturbances& disturbances() { return disturbances_; }

  [[nodiscard]] bool has_played_act() const { return has_played_act_; }

  // How many of each kind were played.
  [[nodiscard]] const std::array<uint64_t, kFaultKinds>& played() const { return played_; }

  [[nodiscard]] const std::vector<Planned>& plan() const { return plan_; }

 private:
  // --- Observer: the moments that faults are aimed at --------------------------------------------
  void on_delivered(HostId from, HostId to, std::string_view bytes) override;
  void on_disk_step(Machine& machine, SimDisk::Operation operation, const std::string& path,
                    std::string_view bytes) override;
  void on_process(Machine& machine, ProcessEvent event) override;
  void on_turn(Machine& machine) override;
  void on_proposal(const Proposal& proposal) override;

  void make_plan(const Options& options);
  void begin_on_network(const Planned& planned);
  void begin_on_disk(const Planned& planned);
  void begin_on_clock(const Planned& planned);
  void jump_clocks(const Planned& planned);
  void begin_on_process(const Planned& planned);
  void begin_on_cluster(const Planned& planned);
  void begin_on_members(const Planned& planned);
  void begin_on_data(const Planned& planned);
  void end_later(const Planned& planned, std::function<void()> undo);
  void tell(const Planned& planned, bool begins, std::string detail = {});
  void quiet();

  using Links = std::vector<std::pair<HostId, HostId>>;
  // Those between the node and everybody else.
  [[nodiscard]] Links links_of(size_t node, bool inbound, bool outbound);
  void cut(size_t node, bool inbound, bool outbound, uint64_t lasts_us);
  void flicker_on(const Planned& planned, uint64_t left);
  void spoil_links(const Planned& planned, const LinkQuality& quality);
  void disturb(size_t node, uint64_t from_us, uint64_t to_us);
  void disturb_network(uint64_t to_us, std::vector<size_t> groups = {});
  // The node by itself, and all others.
  [[nodiscard]] std::vector<size_t> apart(size_t node) const;

  // --- fault_driver_cluster.cc
  void cut_links(const Links& links, uint64_t lasts_us);
  void cut_between(std::vector<size_t> groups, uint64_t lasts_us);
  void split_nodes(const Planned& planned);
  void cut_a_pair(const Planned& planned);
  void spoil_channel(const Planned& planned);
  void hand_over_leadership(const Planned& planned);
  void look_after_logs();

  // --- fault_driver_members.cc
  void bring_in(const Planned& planned);
  void let_go(const Planned& planned);
  void empty_disk(const Planned& planned);
  [[nodiscard]] bool may_leave(size_t node);
  [[nodiscard]] size_t members_that_stay();
  [[nodiscard]] bool leaves_clients_a_node(size_t leaving);
  void note_absence(size_t node);
  void note_presence(size_t node);

  // As an operator with a client does.
  void tell_node(size_t node, const std::string& line);
  void wish_and_cancel(const Planned& planned);

  // --- fault_driver_data.cc
  void leave_alone(const Planned& planned);
  void let_fall_behind(const Planned& planned);
  void look_into_ambush(Machine& machine);
  void die(Machine& machine, const Planned& planned);

  // --- fault_driver_operator.cc
  [[nodiscard]] CarelessOperator& careless();
  void begin_by_operator(const Planned& planned);
  void fail_together(Planned planned, const std::vector<size_t>& nodes);

  // --- fault_driver_acts.cc
  void play(const Act& act);
  void end_process(Machine& machine, bool is_killed);
  void let_start(size_t node);
  void cut_by_hand(size_t node);
  void mend_by_hand(size_t node);
  void end_acts();

  World& world_;
  uint64_t until_us_;
  std::vector<Planned> plan_;
  std::vector<std::vector<HostId>> clients_;  // by node
  Disturbances disturbances_;
  std::array<uint64_t, kFaultKinds> played_{};
  std::vector<bool> cut_at_reply_;         // by node: armed
  std::vector<uint64_t> cut_in_snapshot_;  // by node: steps after its file was made; 0: not armed
  std::vector<bool> cut_in_start_;
  std::vector<uint64_t> down_us_;  // by node: how long it stays dead once a fault has ended it
  size_t nodes_at_start_ = 0;
  std::vector<uint64_t> raft_steps_left_;  // by node: the power goes then; 0: not armed
  // The leader of a later term is cut off for so long; 0: it isn't.
  uint64_t cut_new_leader_us_ = 0;
  Term cut_after_term_{0};
  uint64_t blackout_us_ = 0;       // armed: about so long; 0: not
  std::optional<Planned> ambush_;  // who comes to that moment next dies
  std::unique_ptr<Asker> operator_;
  std::unique_ptr<CarelessOperator> careless_;
  bool has_played_act_ = false;
  std::vector<Links> cut_by_hand_;     // by node
  std::vector<size_t> network_spans_;  // of these cuts, in disturbances_; by node
};

}  // namespace quoris::sim

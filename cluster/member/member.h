// Member: a node's place in a cluster, all of it: the bus, control, and the data path.
//
// A life: open() founds a cluster, goes on as the member that the directory says, or makes a
// newcomer; start() begins to call others. The program and the simulator build it alike.
//
// Driven by the loop that its Env belongs to: run_turn() after reading, timers and the disk's jobs
// in between. While a long command holds the node's loop that loop is run on its own, inside
// begin_breath() and end_breath(): then only the control link is served, and nobody outside is
// called.
//
// What commands show of the cluster comes as plain data (status.h), so that src/server knows no
// other room of the cluster but the map's. Start reading at Switchboard::run_turn().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/env.h"
#include "base/host_port.h"
#include "base/log.h"
#include "base/stream.h"
#include "base/transport.h"
#include "cluster/control/proposal_result.h"
#include "cluster/control/start_config.h"
#include "cluster/member/move_reports.h"
#include "cluster/member/status.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::bus {
class Bus;
class Links;
}  // namespace quoris::bus

namespace quoris::control {
class Control;
struct Options;
}  // namespace quoris::control

namespace quoris::member {

class BusyNodes;
class DataPath;
class Switchboard;

using control::ProposalDone;
using control::ProposalResult;
using control::StartConfig;

class Member final : public TurnHandler {
 public:
  struct Parts {
    Env env;  // of the loop that it runs on
    Transport& transport;
    Log& log;
    std::string directory;  // open and locked
    std::string identity;   // of the directory, 40 hexadecimal digits
    std::string program;    // version of this build
    // This node can't go on: another process runs with its data, it was removed, its address
    // belongs to another node ... The process is to end. Called once, never from inside a call to
    // Member, nor in a breath.
    std::function<void(const std::string& why)> on_fatal;
  };

  // Reads what is kept, decides what this node is, keeps that. Blocks.
  // Errors: corrupt or missing files; invalid_argument where `config` contradicts what is kept.
  // What is refused so has changed nothing in the directory.
  [[nodiscard]] static Result<std::unique_ptr<Member>> open(const Parts& parts,
                                                            const control::Options& options,
                                                            const StartConfig& config);
  ~Member() override;
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // REQUIRES: before start(). `data` outlives this.
  void connect(DataPath& data);

  // Begins to call others.
  void start();
  // Hands leadership over if it has it, says good-bye, then calls `done`; at the latest after a
  // second or so.
  void stop(std::function<void()> done);

  // Connections to the cluster port go here.
  [[nodiscard]] StreamAcceptor& acceptor();

  // --- TurnHandler ----------------------------------------------------------------------------
  void run_turn() override;
  [[nodiscard]] bool wants_turn() const override;

  void begin_breath();
  void end_breath();

  // Long commands, here and on other nodes.
  [[nodiscard]] BusyNodes& busy() { return *busy_; }

  // --- what is known --------------------------------------------------------------------------
  [[nodiscard]] bool is_member() const;
  // 0: not let in yet. It never changes once it is there.
  [[nodiscard]] NodeNumber number() const;
  [[nodiscard]] BootNumber boot() const;
  [[nodiscard]] const std::string& identity() const;
  [[nodiscard]] const std::string& name() const;
  // Not founded: nothing was heard of it yet.
  [[nodiscard]] const topology::ClusterMap& map() const;
  // Of an equal map: computed when it is asked for and the map has changed.
  [[nodiscard]] uint64_t map_hash() const;
  // Raft's; kNoNode: none is known.
  [[nodiscard]] NodeNumber leader() const;
  // This node may act now on the map that it has. By the clock, read now.
  [[nodiscard]] bool has_lease() const;
  // 0: it has none.
  [[nodiscard]] uint64_t lease_until_us() const;
  // No lease of any member lasts longer, by the clock of this one.
  [[nodiscard]] uint64_t lease_max_us() const;
  // The cluster time in microseconds since 1970, read now. Nothing: it is not known yet.
  [[nodiscard]] std::optional<int64_t> time_us() const;
  // It has no lease for a reason of its own (its clock, its disk), and hears a majority.
  [[nodiscard]] bool is_held_back() const;
  // Members that run release 0.1.0.
  [[nodiscard]] std::vector<NodeNumber> members_of_first_release() const;
  // A member ran release 0.1.0 when it was last connected, even if it is down now.
  [[nodiscard]] bool has_seen_first_release() const;
  // Members of that release are not let in any more, because this node holds `what`.
  void exclude_first_release(std::string_view what);
  // The cluster's map was newer when this life of the node began to take part, or it doesn't yet.
  [[nodiscard]] bool is_from_before(LogIndex version) const;
  // Another member answers, as far as this node has heard, and would lead partitions.
  [[nodiscard]] bool is_well(NodeNumber member) const;

  // --- what is shown --------------------------------------------------------------------------
  [[nodiscard]] ClusterView view() const;
  [[nodiscard]] MemberDetails details(NodeNumber member) const;
  [[nodiscard]] BusStats channel() const;
  [[nodiscard]] std::vector<OpenLinkStatus> open_links() const;
  // Nothing: this node is no member yet.
  [[nodiscard]] std::optional<RaftStatus> raft() const;
  [[nodiscard]] std::optional<GossipStats> gossip() const;
  // What FAULT STATUS answers: rules that disturb links, and what became of messages.
  [[nodiscard]] FaultStatus faults() const;

  // --- what is wanted -------------------------------------------------------------------------
  // Asks the leader, whoever it is, for a change; `done` is called when it is applied here, or when
  // it is refused or given up. Never from inside this call, nor in a breath.
  void propose(const topology::MapChange& change, ProposalDone done);

  // All newcomers of a partition that moves in this epoch are in line: the leader is asked to let
  // them take over, until the epoch is over. Once per epoch, from within a turn of the node's loop;
  // the reports of a turn are proposed together, in this object's next turn; or later, if they
  // `can_wait`.
  void report_move(PartitionIndex partition, Epoch epoch, bool can_wait = false);

  // Another node to call, for one that is not let in yet. Errors: it is a member.
  [[nodiscard]] Status add_seed(const HostPort& seed);

  // Leadership moves to another voter; kNoNode: to the best one. Errors: it doesn't lead, or
  // nobody could take over.
  [[nodiscard]] Status hand_over(NodeNumber to);

  // This node gives away what it leads, and is to lead nothing for a while. The others hear of it.
  void decline_partitions(bool declines);
  // It has writes that others' partitions lack, and is not removed with them.
  void set_has_hints(bool owes);

  // How many keys this node holds, for the others to show. Called by the node's own timer.
  void set_keys(uint64_t keys);
  // The same for memory and operations.
  void set_load(const NodeLoad& load);

  // Of so many partitions that this node leads by that map not all copies are in line.
  void set_behind(LogIndex map_version, uint32_t partitions);

  // Tells the other members MemberDetails::spare_replicas and has_damaged_replicas.
  void set_redundancy(std::optional<uint32_t> spare_replicas, bool has_damaged_replicas);

  // Where it serves clients that speak TLS, for the map. 0: nowhere.
  void set_tls_port(uint16_t port);

  // This node is loading its data from its disk, or has ended that: meanwhile it has no lease, and
  // after a while its partitions get other primaries. Only where the cluster shares data. Begins
  // before start(); set_keys() comes before its end, or the cluster takes this node for empty.
  void set_loading(bool is_loading);

  struct FaultAnswer {
    std::string rule;                   // as it was taken; empty: STATUS was asked for
    std::optional<FaultStatus> status;  // that
  };

  // FAULT with these words (fault_command.h). Errors: texts that fit behind "-ERR ".
  [[nodiscard]] Result<FaultAnswer> fault(std::span<const std::string_view> words);

  // --- for the data path, the simulator and tests ----------------------------------------------
  [[nodiscard]] bus::Links& links();
  [[nodiscard]] bus::Bus& bus();

  [[nodiscard]] control::Control& control() { return *control_; }

 private:
  explicit Member(const Parts& parts, const control::Options& options);

  void propose_switches();

  // In the order in which they need each other.
  std::unique_ptr<Switchboard> switchboard_;
  std::unique_ptr<control::Control> control_;
  std::unique_ptr<BusyNodes> busy_;

  Clock& clock_;
  MoveReports moves_;
};

}  // namespace quoris::member

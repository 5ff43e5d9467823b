// Control: this node's control plane.
//
// Control assembles Raft, gossip and one class for each job (README.md), routes messages to them
// and runs the turn. open() bootstraps a cluster, resumes as the member that the directory names,
// or prepares to join; start() begins to connect to other nodes.
//
// Its owner, cluster/member, drives it: begin_turn(), the bus events, end_turn(). Otherwise only
// its timer and disk completions call it. It runs no callbacks during a breath (begin_breath() to
// end_breath()), which serves the control link while a long command blocks the node's loop.
// Start reading at pump().
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/table_sizes.h"
#include "cluster/bus/bus.h"
#include "cluster/control/bootstrap/admission.h"
#include "cluster/control/bootstrap/announcer.h"
#include "cluster/control/bootstrap/bootstrap.h"
#include "cluster/control/identity/raft_history.h"
#include "cluster/control/identity/second_cluster.h"
#include "cluster/control/leader/leader_loop.h"
#include "cluster/control/leases/lease_keeper.h"
#include "cluster/control/local_status.h"
#include "cluster/control/map_applier.h"
#include "cluster/control/number_fence.h"
#include "cluster/control/peer_directory.h"
#include "cluster/control/proposal_router.h"
#include "cluster/control/start_config.h"
#include "cluster/control/timekeeper.h"
#include "cluster/raft/raft_storage.h"

namespace quoris::control {

class CopyCheck;
class ForkAlarm;
class Quarantine;
class RollCall;

class Control final : private raft::StorageOwner {
 public:
  struct Parts {
    Env env;            // of the loop that runs Control
    bus::Links& links;  // must outlive Control
    Log& log;
    std::string directory;  // open and locked
    std::string identity;   // the directory's id, 40 hexadecimal digits
    std::string program;    // version of this build
    // Called once if the process must exit, but never from inside a call to Control or in a breath.
    std::function<void(const std::string& why)> on_fatal;
  };

  // Reads the stored state, decides whether to bootstrap, resume or join, and saves that. Blocks.
  // Errors: corrupt or missing files; invalid_argument if `config` contradicts the stored state.
  // These errors leave the directory unchanged.
  [[nodiscard]] static Result<std::unique_ptr<Control>> open(const Parts& parts,
                                                             const Options& options,
                                                             const StartConfig& config);
  ~Control() override;
  Control(const Control&) = delete;
  Control& operator=(const Control&) = delete;

  // Gives the bus this node's identity and the peers to connect to. Call it before the bus starts.
  void start();
  // Calls `start_bus` unless this node turns out to run on a copy (identity/copy_check.h).
  void check_for_original(Transport& transport, std::function<void()> start_bus);
  // Transfers Raft leadership if this node has it, announces the shutdown, then calls `done`. Gives
  // up waiting after 1.5 s.
  void stop(std::function<void()> done);

  // --- a turn ---------------------------------------------------------------------------------
  // Called before the turn's bus events are delivered.
  void begin_turn() { note_lateness(); }

  // Called after all of the turn's bus events were delivered.
  void end_turn() { pump(); }

  // Returns true if callbacks are queued, and no long task is yielding to the event loop.
  [[nodiscard]] bool wants_turn() const { return !posts_.empty() && !is_breathing_; }

  void begin_breath() { is_breathing_ = true; }

  void end_breath() { is_breathing_ = false; }

  // --- bus callbacks, as in bus::BusOwner --------------------------------------------------------
  [[nodiscard]] std::optional<bus::Notice> admit(const bus::PeerFacts& peer);
  void on_link_up(bus::PeerId peer, bus::LinkKind link);
  void on_link_down(bus::PeerId peer, bus::LinkKind link, bus::EndReason reason);
  [[nodiscard]] Status on_message(const bus::Sender& from, bus::Words words);
  void on_refused(const bus::RefusalReport& report);

  // --- queries -----------------------------------------------------------------------------------
  [[nodiscard]] bool is_member() const { return self_.number != topology::kNoNode; }

  // Returns 0 until the node has joined.
  [[nodiscard]] NodeNumber number() const { return self_.number; }

  [[nodiscard]] const Self& self() const { return self_; }

  [[nodiscard]] BootNumber boot() const { return self_.file.boot; }

  [[nodiscard]] const std::string& program() const { return self_.program; }

  [[nodiscard]] const std::string& identity() const { return self_.identity; }

  [[nodiscard]] const std::string& name() const { return self_.file.name; }

  // Returns true if the node left on request (CLUSTER LEAVE), rather than being removed while down.
  [[nodiscard]] bool has_left() const { return applier_.has_left(); }

  // Returns true if the node is no longer a member, whether it left or was removed.
  [[nodiscard]] bool has_departed() const { return applier_.has_departed(); }

  // Set if on_fatal asks for a restart within the process, instead of an exit.
  [[nodiscard]] const std::optional<StartMode>& next_start() const { return next_start_; }

  [[nodiscard]] bool is_quarantined() const { return quarantine_ != nullptr; }

  [[nodiscard]] bool has_outrun_tokens() const { return self_.has_outrun_tokens; }

  // Returns the applied map. Its is_founded() is false until this node has learned of a cluster.
  [[nodiscard]] const topology::ClusterMap& map() const { return map_; }

  // Returns the map's hash, which is computed on demand and cached. Equal maps have equal hashes.
  [[nodiscard]] uint64_t map_hash() const;

  // Returns null until the node has joined.
  [[nodiscard]] const membership::Gossip* gossip() const { return gossip_.get(); }

  [[nodiscard]] uint64_t now_us() const { return context_.now_us(); }

  [[nodiscard]] const raft::Raft* raft() const { return raft_.get(); }

  [[nodiscard]] const raft::RaftStorage* storage() const { return storage_.get(); }

  // Returns true if a start after a power cut would have this version of the map. Otherwise the
  // commit index is written without the usual delay.
  [[nodiscard]] bool persist_map(LogIndex version);

  // Returns the Raft leader, or kNoNode if none is known.
  [[nodiscard]] NodeNumber leader() const;

  // Returns true if this node is the leader and knows every committed entry.
  [[nodiscard]] bool is_settled_leader() const;

  // Returns the time left on the lease granted to `node`, or nothing if this is not the leader.
  [[nodiscard]] std::optional<uint64_t> granted_left_us(NodeNumber node) const;

  // Returns the offset of a member's wall clock from this node's, or nothing if it is unknown.
  [[nodiscard]] std::optional<membership::ClockEstimate::Reading> clock_of(NodeNumber node) const;

  // Returns true if this node hears a majority but gets no lease because of a local problem, such
  // as its clock or its disk.
  [[nodiscard]] bool is_held_back() const;

  [[nodiscard]] const Statistics& figures() const { return statistics_; }

  // --- the parts ---------------------------------------------------------------------------------
  [[nodiscard]] const PeerHealth& health() const { return health_; }

  [[nodiscard]] PeerHealth& health() { return health_; }

  [[nodiscard]] HealthMonitor& monitor() { return monitor_; }

  [[nodiscard]] const LeaseKeeper& leases() const { return leases_; }

  [[nodiscard]] const PeerDirectory& peers() const { return peers_; }

  [[nodiscard]] const RollCall& roll_call() const { return *roll_call_; }

  [[nodiscard]] const Timekeeper& timekeeper() const { return time_; }

  [[nodiscard]] RaisedConditions& conditions() { return conditions_; }

  [[nodiscard]] LocalStatus& status() { return status_; }

  [[nodiscard]] Announcer& announcer() { return announcer_; }

  [[nodiscard]] Admission& admission() { return admission_; }

  // --- actions -----------------------------------------------------------------------------------
  // Sets the memory use and operation rate that other nodes display for this one.
  void set_load(const membership::Load& load) {
    if (gossip_ != nullptr) gossip_->set_load(load);
  }

  // Announces whether this node currently declines to be the primary of any partition.
  void decline_partitions(bool declines);

  // Announces whether this node holds hints. It is not removed before it has delivered them.
  void set_has_hints(bool owes);
  void set_index_state(topology::IndexState state);

  // Announces whether this node is loading its data from disk. In a cluster that shares data, a
  // loading node has no lease.
  void set_loading(bool is_loading);
  // Writes quoris.cluster and Raft's files again if they were deleted, or if `is_damaged`. Returns
  // the name of one deleted file, or an empty name.
  [[nodiscard]] Result<std::string_view> rewrite_lost_files(bool is_damaged);
  // Returns those files, for a reread.
  [[nodiscard]] std::vector<persistence::StoredFile> stored_files() const;

  // Proposes a map change to the current leader. `done` is called when the change is applied here,
  // refused or abandoned, but never from inside this call or during a breath.
  void propose(const topology::MapChange& change, ProposalDone done);

  // Ends this run through on_fatal, and sets next_start().
  void restart(StartMode::Kind kind, const std::string& why);

  // Adds an address to contact while joining. Fails if this node is already a member.
  [[nodiscard]] Status add_seed(const HostPort& seed);

  // Transfers Raft leadership to another voter; kNoNode picks the best one. Fails if this node is
  // not the leader or no voter can take over.
  [[nodiscard]] Status hand_over(NodeNumber to);

  void report_tables(TableSizes& tables) const { proposals_.report_tables(tables); }

 private:
  Control(const Parts& parts, const Options& options, const StartConfig& config);

  // --- startup
  void make_member(raft::StoredState state);
  void advance_bootstrap(const std::function<Bootstrap::Progress()>& step);

  // --- raft::StorageOwner
  void on_persisted(uint64_t sequence) override;
  void on_storage_failed(const Error& error) override;
  void on_storage_recovered() override;

  // --- a turn
  template <class Message>
  void dispatch(const bus::Sender& from, const Message& message);
  [[nodiscard]] Status on_health_message(const bus::Sender& from, bus::Words words);
  void on_rejoin_query(const bus::Sender& from, const RejoinQuery& query);
  void on_rumor_of_later_start(const membership::Event& event);
  [[nodiscard]] uint64_t joining_due_us() const;
  void note_lateness();
  void on_timer();
  void pump();
  void do_what_is_due();
  [[nodiscard]] bool take_raft_output();
  [[nodiscard]] bool take_gossip_output();
  void compact_log();
  void note_commit();
  [[nodiscard]] uint64_t next_due_us() const;
  void arm();
  void pump_soon();

  // --- passing changes from part to part
  void map_changed(const topology::ClusterMap& before);
  void note_leader();
  void update_peers();
  void adjust_time();
  void publish_notes();

  // --- callbacks and shutdown
  void post(std::function<void()> call);
  void deliver_posts();
  void fatal(std::string why);
  void fatal_if_failed(const Status& status);
  void depart(std::string why);
  void go_on_stopping();

  Options options_;
  Self self_;
  Phase phase_ = Phase::joining;
  topology::ClusterMap map_;
  PeerHealth health_{map_};
  Statistics statistics_;
  RaisedConditions conditions_;
  Context context_;
  bus::Links& links_;
  std::function<void(const std::string& why)> on_fatal_;

  std::unique_ptr<raft::RaftStorage> storage_;
  std::unique_ptr<raft::Raft> raft_;
  RaftHistory raft_history_;
  std::unique_ptr<membership::Gossip> gossip_;

  // Each part refers only to parts above it.
  PeerDirectory peers_{context_, links_};
  Timekeeper time_{context_};
  SecondCluster second_cluster_{context_, peers_};
  Admission admission_{context_, links_, peers_, time_};
  LocalStatus status_{context_, time_};
  LeaseKeeper leases_{context_, peers_, time_, status_};
  Forming forming_;
  HealthMonitor monitor_{context_, links_, peers_, health_};
  LeaderLoop leader_loop_{context_, time_, status_, leases_.grants(), forming_, monitor_};
  ProposalRouter proposals_{context_, peers_, leader_loop_};
  MapApplier applier_{context_, map_, peers_, proposals_};
  Bootstrap bootstrap_;
  JoinHandler join_handler_{context_, self_, links_, std::bind_front(&Control::propose, this)};
  NumberFence number_fence_{context_, std::bind_front(&Control::propose, this)};
  Announcer announcer_{context_, self_, links_, peers_, std::bind_front(&Control::propose, this)};

  std::unique_ptr<CopyCheck> copy_check_;
  std::unique_ptr<RollCall> roll_call_;
  std::unique_ptr<ForkAlarm> fork_alarm_;
  std::unique_ptr<Quarantine> quarantine_;  // if set, it runs instead of bootstrap_
  std::optional<StartMode> next_start_;

  mutable std::optional<uint64_t> map_hash_;
  size_t map_bytes_ = 0;  // the size of the map when it was last encoded
  // The leader and term that the parts were last told of.
  NodeNumber known_leader_{0};
  Term known_term_{0};
  TimerId timer_{0};
  uint64_t timer_due_us_ = 0;
  uint64_t storage_due_us_ = 0;  // when a failed write is retried
  uint64_t commit_due_us_ = 0;   // when to persist the commit index; 0: not scheduled
  uint64_t stop_by_us_ = 0;
  std::function<void()> stopped_;
  std::deque<std::function<void()>> posts_;
  bool is_breathing_ = false;
  bool is_pumping_ = false;
};

}  // namespace quoris::control

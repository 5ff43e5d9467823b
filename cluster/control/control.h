// Control: this node's part in the cluster, apart from the data: who the members are, who seems to
// be alive, who leads, who owns which partition, and for how long.
//
// Control assembles Raft, gossip and one class for each job (README.md), routes messages to them
// and runs the turn. open() bootstraps a cluster, resumes as the member that the directory names,
// or prepares to join; start() begins to connect to other nodes.
//
// Its owner, cluster/member, drives it: begin_turn(), the events of the bus, end_turn(). Otherwise
// only its timer and the disk's completions call it. Between begin_breath() and end_breath(), while
// a long command holds the node's loop, it runs no callbacks.
//
// Invariants: only Raft's entries change the map. A holder never trusts a lease for longer than its
// grantor does. Only the map assigns node numbers.
// Start reading at pump().
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/bus/bus.h"
#include "cluster/control/admission.h"
#include "cluster/control/announcer.h"
#include "cluster/control/duty_runner.h"
#include "cluster/control/forming.h"
#include "cluster/control/joining.h"
#include "cluster/control/lease_keeper.h"
#include "cluster/control/local_status.h"
#include "cluster/control/map_applier.h"
#include "cluster/control/peer_directory.h"
#include "cluster/control/proposal_router.h"
#include "cluster/control/start_config.h"
#include "cluster/control/timekeeper.h"
#include "cluster/raft/raft_storage.h"

namespace quoris::control {

class Control final : private raft::StorageOwner {
 public:
  struct Parts {
    Env env;            // of the loop that it runs on
    bus::Links& links;  // outlive it
    Log& log;
    std::string directory;  // open and locked
    std::string identity;   // of the directory, 40 hexadecimal digits
    std::string program;    // version of this build
    // This node can't go on: another process runs with its data, it was removed, its address
    // belongs to another node ... The process is to end. Called once, never from inside a call to
    // Control, nor in a breath.
    std::function<void(const std::string& why)> on_fatal;
  };

  // Reads what is kept, decides what this node is, keeps that. Blocks.
  // Errors: corrupt or missing files; invalid_argument where `config` contradicts what is kept.
  // What is refused so has changed nothing in the directory.
  [[nodiscard]] static Result<std::unique_ptr<Control>> open(const Parts& parts,
                                                             const Options& options,
                                                             const StartConfig& config);
  ~Control() override;
  Control(const Control&) = delete;
  Control& operator=(const Control&) = delete;

  // Tells the bus whom to call and who this node is. Called before the bus starts.
  void start();
  // Hands leadership over if it has it, says good-bye, then calls `done`; at the latest after a
  // second or so.
  void stop(std::function<void()> done);

  // --- a turn ---------------------------------------------------------------------------------
  // Called before anything that has come is handed over.
  void begin_turn() { note_lateness(); }

  // Called when all that has come was handed over.
  void end_turn() { pump(); }

  // Something waited for the end of a breath, and is to be told in a turn.
  [[nodiscard]] bool wants_turn() const { return !posts_.empty() && !is_breathing_; }

  void begin_breath() { is_breathing_ = true; }

  void end_breath() { is_breathing_ = false; }

  // --- what the bus asks and tells: as bus::BusOwner ------------------------------------------
  [[nodiscard]] std::optional<bus::Notice> admit(const bus::PeerFacts& peer) {
    return admission_.admit(peer);
  }

  void on_link_up(bus::PeerId peer, bus::LinkKind link);
  void on_link_down(bus::PeerId peer, bus::LinkKind link, bus::EndReason reason);
  [[nodiscard]] Status on_message(const bus::Sender& from, bus::Words words);
  void on_refused(const bus::RefusalReport& report);

  // --- what is known --------------------------------------------------------------------------
  [[nodiscard]] bool is_member() const { return self_.number != topology::kNoNode; }

  // 0: not let in yet.
  [[nodiscard]] NodeNumber number() const { return self_.number; }

  [[nodiscard]] BootNumber boot() const { return self_.file.boot; }

  [[nodiscard]] const std::string& identity() const { return self_.identity; }

  [[nodiscard]] const std::string& name() const { return self_.file.name; }

  [[nodiscard]] const std::string& program() const { return self_.program; }

  // The cluster has let it go as it was asked to (CLUSTER LEAVE), and not because it was down.
  [[nodiscard]] bool has_left() const { return applier_.has_left(); }

  // The node is no longer a member, whether it has left or was removed.
  [[nodiscard]] bool has_departed() const { return applier_.has_departed(); }

  // Not founded: nothing was heard of it yet.
  [[nodiscard]] const topology::ClusterMap& map() const { return map_; }

  // After a start: with the entries of the log that are not yet known to be committed.
  [[nodiscard]] const topology::ClusterMap& known_map() const { return peers_.known_map(); }

  // The map's hash: equal maps have the same. Computed when it is asked for and the map has
  // changed.
  [[nodiscard]] uint64_t map_hash() const;

  // Null: not a member yet.
  [[nodiscard]] const membership::Gossip* gossip() const { return gossip_.get(); }

  [[nodiscard]] const raft::Raft* raft() const { return raft_.get(); }

  [[nodiscard]] const raft::RaftStorage* storage() const { return storage_.get(); }

  // Raft's; kNoNode: none is known.
  [[nodiscard]] NodeNumber leader() const;

  // This node leads, and knows all that was ever committed.
  [[nodiscard]] bool is_settled_leader() const;

  // When this node's own lease ends. 0: it has none.
  [[nodiscard]] uint64_t lease_until_us() const;
  // Time left of it, by the clock, read now.
  [[nodiscard]] uint64_t lease_left_us() const;
  // No lease of any member lasts longer, by this node's clock.
  [[nodiscard]] uint64_t lease_max_us() const;

  // The version of the map that the leader named when it first granted this life a lease.
  [[nodiscard]] std::optional<LogIndex> first_lease_map() const { return leases_.first_map(); }

  // Time left of the lease that this node granted to `node` as the leader; nothing unless it leads.
  [[nodiscard]] std::optional<uint64_t> granted_left_us(NodeNumber node) const;

  // Microseconds since 1970, read now (membership/cluster_time.h). Nothing while the time is
  // unknown; this node has no lease until then.
  [[nodiscard]] std::optional<int64_t> cluster_time_us() const { return time_.cluster_time_us(); }

  // A member's wall clock less this one's; nothing if unknown.
  [[nodiscard]] std::optional<membership::ClockEstimate::Reading> clock_of(NodeNumber node) const;

  // The map counts the member in, and gossip doubts that it is there.
  [[nodiscard]] bool is_suspect(const topology::Member& member) const;

  // By gossip another member answers, has its data, and is neither about to go nor ill.
  [[nodiscard]] bool is_well(NodeNumber member) const;

  // The protocol versions of the members that this node has met: see PeerDirectory.
  [[nodiscard]] std::vector<NodeNumber> members_before(uint16_t protocol) const {
    return peers_.members_before(protocol);
  }

  [[nodiscard]] bool has_seen_member_before(uint16_t protocol) const {
    return peers_.has_seen_member_before(protocol);
  }

  [[nodiscard]] bool speaks(NodeNumber member, uint16_t protocol) const {
    return peers_.speaks(member, protocol);
  }

  // This node gets no lease for a reason of its own (its clock, its disk), though it hears a
  // majority.
  [[nodiscard]] bool is_held_back() const;

  [[nodiscard]] const Statistics& figures() const { return statistics_; }

  // How many keys this node holds, for the others to show. Called by the node's own timer.
  void set_keys(uint64_t keys) { status_.counts().keys = keys; }

  // The same for memory and operations.
  void set_load(const membership::Load& load) {
    if (gossip_ != nullptr) gossip_->set_load(load);
  }

  void set_behind(const Behind& behind) { status_.counts().behind = behind; }

  void set_redundancy(const membership::Redundancy& redundancy) {
    status_.counts().redundancy = redundancy;
  }

  [[nodiscard]] const membership::Redundancy& redundancy() const {
    return status_.counts().redundancy;
  }

  // Nothing: they were not counted since the map changed.
  [[nodiscard]] std::optional<uint32_t> behind() const {
    return status_.count_of(status_.counts().behind);
  }

  // This node is to lead no partitions for a while, and tells the others.
  void decline_partitions(bool declines);

  // A script has blocked this node for too long: the leader makes it stale until that ends.
  void set_stuck(bool is_stuck) { status_.set_flag(membership::Notes::kStuck, is_stuck); }

  // Where this node serves clients that speak TLS, for the map. 0: nowhere.
  void set_tls_port(uint16_t port) { announcer_.set_tls_port(port); }

  // It is not removed before it has given them away.
  void set_has_hints(bool owes);

  // This node holds what programs don't know that speak an older version of the protocol: they are
  // not let in any more. `what` outlives this.
  void need_version(uint16_t version, std::string_view what) {
    admission_.need_version(version, what);
  }

  // This node is reading its data from its disk, or has ended that. Meanwhile it has no lease where
  // the cluster shares data.
  void set_loading(bool is_loading);

  // --- what is wanted -------------------------------------------------------------------------
  // Asks the leader, whoever it is, for a change; `done` is called when it is applied here, or when
  // it is refused or given up. Never from inside this call, nor in a breath.
  void propose(const topology::MapChange& change, ProposalDone done);

  // Another node to call, for one that is not let in yet. Errors: it is a member.
  [[nodiscard]] Status add_seed(const HostPort& seed);

  // Leadership moves to another voter; kNoNode: to the best one. Errors: it doesn't lead, or
  // nobody could take over.
  [[nodiscard]] Status hand_over(NodeNumber to);

 private:
  Control(const Parts& parts, const Options& options, const StartConfig& config);

  // --- the start
  [[nodiscard]] Status load(const StartConfig& config);
  [[nodiscard]] Result<raft::StoredState> open_storage(const raft::SnapshotPtr& first);
  void make_member(raft::StoredState state);
  void on_join_answer(const bus::Sender& from, const JoinAnswer& answer);

  // --- raft::StorageOwner
  void on_persisted(uint64_t sequence) override;
  void on_storage_failed(const Error& error) override;
  void on_storage_recovered() override;

  // --- a turn
  [[nodiscard]] uint64_t now_us() const { return context_.now_us(); }

  template <class Message>
  void dispatch(const bus::Sender& from, const Message& message);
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

  // --- callbacks and the end
  void post(std::function<void()> call);
  void deliver_posts();
  void fatal(std::string why);
  void fatal_if_failed(const Status& status);
  void depart(std::string why);
  void go_on_stopping();

  Options options_;
  Self self_;
  Phase phase_ = Phase::newcomer;
  topology::ClusterMap map_;
  Statistics statistics_;
  Context context_;
  bus::Links& links_;
  std::function<void(const std::string& why)> on_fatal_;

  std::unique_ptr<raft::RaftStorage> storage_;
  raft::StoredState stored_;  // of a newcomer, until Raft is made
  std::unique_ptr<raft::Raft> raft_;
  std::unique_ptr<membership::Gossip> gossip_;

  // Each part refers only to parts above it.
  PeerDirectory peers_{context_, links_};
  Timekeeper time_{context_};
  Admission admission_{context_, links_, peers_, time_};
  LocalStatus status_{context_, peers_, time_};
  LeaseKeeper leases_{context_, peers_, time_, status_};
  Forming forming_;
  DutyRunner duties_{context_, time_, status_, leases_.grants(), forming_};
  ProposalRouter proposals_{context_, peers_, duties_};
  MapApplier applier_{context_, map_, peers_, proposals_};
  Joiner joiner_{context_, self_, links_};
  JoinHandler join_handler_{context_, self_, links_, std::bind_front(&Control::propose, this)};
  Announcer announcer_{context_, self_, links_, peers_, std::bind_front(&Control::propose, this)};

  mutable std::optional<uint64_t> map_hash_;
  size_t map_bytes_ = 0;  // the size of the map when it was last encoded
  // The leader and term that the parts were last told of.
  NodeNumber known_leader_{0};
  Term known_term_{0};
  TimerId timer_{0};
  uint64_t timer_due_us_ = 0;
  uint64_t storage_due_us_ = 0;  // when a failed write is retried
  uint64_t commit_due_us_ = 0;   // 0: not yet, or nothing is to be noted
  uint64_t stop_by_us_ = 0;
  std::function<void()> stopped_;
  std::deque<std::function<void()>> posts_;
  bool is_breathing_ = false;
  bool is_pumping_ = false;
};

}  // namespace quoris::control

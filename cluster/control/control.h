// Control: this node's part in the cluster but for the data: who belongs to it, who seems to be
// there, who leads, who owns what, and for how long.
//
// Puts the parts together: the bus carries messages, gossip watches, Raft decides, the map is what
// it decided. A member applies Raft's entries to its map; the leader looks at what gossip says and
// proposes what follows (duties.h); everybody may ask for a change (propose()).
//
// A life: open() founds a cluster, goes on as the member that the directory says, or makes a
// newcomer; start() begins to call others. A newcomer is let in by JOIN at any member, gets its
// number and the map, and becomes a follower that Raft's leader brings up to date.
//
// Driven by its owner, cluster/member: begin_turn(), what the bus has to tell, end_turn(); its own
// timers and the disk's jobs in between; nothing else. Inside begin_breath() and end_breath(),
// while a long command holds the node's loop, nobody outside is called.
//
// Invariants: the map is only changed by Raft's entries. A lease is never believed longer than its
// grantor does. A number is given by the map alone.
// Start reading at pump().
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/disk.h"
#include "base/env.h"
#include "base/log.h"
#include "base/log_limiter.h"
#include "cluster/bus/bus.h"
#include "cluster/bus/channel.h"
#include "cluster/control/duties.h"
#include "cluster/control/former_members.h"
#include "cluster/control/leases.h"
#include "cluster/control/messages.h"
#include "cluster/control/node_file.h"
#include "cluster/control/options.h"
#include "cluster/control/peer_book.h"
#include "cluster/control/proposals.h"
#include "cluster/control/start_config.h"
#include "cluster/membership/cluster_time.h"
#include "cluster/membership/gossip.h"
#include "cluster/raft/raft.h"
#include "cluster/raft/raft_storage.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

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
  [[nodiscard]] std::optional<bus::Notice> admit(const bus::PeerFacts& peer);
  void on_link_up(bus::PeerId peer, bus::LinkKind link);
  void on_link_down(bus::PeerId peer, bus::LinkKind link, bus::EndReason reason);
  [[nodiscard]] Status on_message(const bus::Sender& from, bus::Words words);
  void on_refused(const bus::RefusalReport& report);

  // --- what is known --------------------------------------------------------------------------
  [[nodiscard]] bool is_member() const { return number_ != topology::kNoNode; }

  // 0: not let in yet.
  [[nodiscard]] NodeNumber number() const { return number_; }

  [[nodiscard]] BootNumber boot() const { return file_.boot; }

  [[nodiscard]] const std::string& identity() const { return parts_.identity; }

  [[nodiscard]] const std::string& name() const { return file_.name; }

  [[nodiscard]] const std::string& program() const { return parts_.program; }

  // The cluster has let it go as it was asked to (CLUSTER LEAVE), and not because it was down.
  [[nodiscard]] bool has_left() const { return has_left_; }

  // The node is no longer a member, whether it has left or was removed.
  [[nodiscard]] bool has_departed() const { return has_departed_; }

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
  [[nodiscard]] std::optional<LogIndex> first_lease_map() const { return lease_.first_map(); }

  // Time left of the lease that this node granted to `node` as the leader; nothing unless it leads.
  [[nodiscard]] std::optional<uint64_t> granted_left_us(NodeNumber node) const;

  // Microseconds since 1970, read now (membership/cluster_time.h). Nothing while the time is
  // unknown; this node has no lease until then.
  [[nodiscard]] std::optional<int64_t> cluster_time_us() const;

  // A member's wall clock less this one's; nothing if unknown.
  [[nodiscard]] std::optional<membership::ClockEstimate::Reading> clock_of(NodeNumber node) const;

  // The map counts the member in, and gossip doubts that it is there.
  [[nodiscard]] bool is_suspect(const topology::Member& member) const;

  // By gossip another member answers, has its data, and is neither about to go nor ill.
  [[nodiscard]] bool is_well(NodeNumber member) const;

  // Those that speak an earlier version of the protocol, as far as this node has met them.
  [[nodiscard]] std::vector<NodeNumber> members_before(uint16_t protocol) const;
  // A member spoke an older version when it was last connected, even if it is down now.
  [[nodiscard]] bool has_seen_member_before(uint16_t protocol) const;

  // Another member speaks at least this version of the protocol, as far as this node has met it.
  [[nodiscard]] bool speaks(NodeNumber member, uint16_t protocol) const {
    const auto version = versions_.find(member);
    return version != versions_.end() && version->second >= protocol;
  }

  // This node gets no lease for a reason of its own (its clock, its disk), though it hears a
  // majority.
  [[nodiscard]] bool is_held_back() const;

  struct Figures {
    uint64_t elections_won = 0;
    uint64_t leases_granted = 0;
    uint64_t leases_denied = 0;
    uint64_t proposals = 0;
    uint64_t proposals_refused = 0;
    uint64_t malformed = 0;  // messages that made no sense
    uint64_t late_us_max = 0;
  };

  [[nodiscard]] const Figures& figures() const { return figures_; }

  // How many keys this node holds, for the others to show. Called by the node's own timer.
  void set_keys(uint64_t keys) { keys_ = keys; }

  // The same for memory and operations.
  void set_load(const membership::Load& load) {
    if (gossip_ != nullptr) gossip_->set_load(load);
  }

  // Partitions that this node leads by that map, and of which not all copies are in line.
  struct Behind {
    LogIndex map_version{0};
    uint32_t partitions = 0;
  };

  void set_behind(const Behind& behind) { behind_ = behind; }

  void set_redundancy(const membership::Redundancy& redundancy) { redundancy_ = redundancy; }

  [[nodiscard]] const membership::Redundancy& redundancy() const { return redundancy_; }

  // Nothing: they were not counted since the map changed.
  [[nodiscard]] std::optional<uint32_t> behind() const { return count_of(behind_); }

  // This node is to lead no partitions for a while, and tells the others.
  void decline_partitions(bool declines);

  // A script has blocked this node for too long: the leader makes it stale until that ends.
  void set_stuck(bool is_stuck) { is_stuck_ = is_stuck; }

  // Where this node serves clients that speak TLS, for the map. 0: nowhere.
  void set_tls_port(uint16_t port) { tls_port_ = port; }

  // It is not removed before it has given them away.
  void set_owes_writes(bool owes);

  // This node holds what programs don't know that speak an older version of the protocol: they are
  // not let in any more. `what` outlives this.
  void need_version(uint16_t version, std::string_view what) {
    if (version < needed_version_) return;
    needed_version_ = version;
    held_ = what;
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
  class View;

  // What the process does for others beside its turns.
  enum class Phase : uint8_t {
    newcomer,  // asks to be let in
    member,
    stopping,  // handing over what it has
    over,      // fatal
  };

  Control(const Parts& parts, const Options& options);

  // This node is a member, and can go on as one.
  [[nodiscard]] bool is_taking_part() const {
    return phase_ == Phase::member || phase_ == Phase::stopping;
  }

  // --- start (start.cc)
  [[nodiscard]] Status decide(const StartConfig& config);
  [[nodiscard]] Result<std::optional<raft::StoredState>> read_kept();
  [[nodiscard]] Status check_config(const StartConfig& config) const;
  void take_config(const StartConfig& config);
  void take_secret(const StartConfig& config);
  [[nodiscard]] Status check_map(const StartConfig& config) const;
  [[nodiscard]] Status check_identity() const;
  [[nodiscard]] Result<raft::SnapshotPtr> found(const StartConfig& config);
  [[nodiscard]] Result<raft::StoredState> begin_raft(const raft::SnapshotPtr& founded);
  [[nodiscard]] topology::Newcomer newcomer() const;
  void make_member(raft::StoredState state);

  // --- joining (joining.cc)
  void ask_to_join();
  void on_join_request(const bus::Sender& from, const JoinRequest& request);
  void on_join_answer(const bus::Sender& from, const JoinAnswer& answer);
  void enter_cluster(const bus::Sender& from, std::string_view encoded_map);
  [[nodiscard]] std::optional<JoinAnswer> refuse_join(const JoinRequest& request) const;
  void answer_join(bus::PeerId guest, const ProposalResult& result);
  void let_in(bus::PeerId guest, NodeNumber number);
  void log_refusal(const bus::NodeFacts& newcomer, const std::string& why);
  void keep_secret();
  void announce_self();
  void correct_addresses();
  [[nodiscard]] topology::Addresses wanted_addresses(const topology::Member& self) const;

  // --- a new cluster (forming.cc)
  [[nodiscard]] bool may_be_second_cluster() const;
  void count_listening_time();
  [[nodiscard]] bool has_members_in_place(size_t count) const;
  void add_end_of_forming(std::vector<topology::MapChange>& changes);
  void on_called_by_other_cluster(const bus::RefusalReport& report);

  // --- peers (peers.cc)
  [[nodiscard]] std::optional<bus::Notice> admit_newcomer(const bus::PeerFacts& peer) const;
  template <class Message>
  void on_core_message(const bus::Sender& from, const Message& message);
  void tell_bus();
  template <class Message>
  void send(NodeNumber to, const Message& message);

  // --- raft::StorageOwner
  void on_persisted(uint64_t sequence) override;
  void on_storage_failed(const Error& error) override;
  void on_storage_recovered() override;

  // --- a turn (control.cc)
  [[nodiscard]] uint64_t now_us() const;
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
  void post(std::function<void()> call);
  void deliver_posts();
  void fatal(std::string why);
  static constexpr std::string_view kHasLeft =
      "this node was asked to leave, and has left the cluster; its data is of no use to it any "
      "more";
  // The map says that it is up, and on its way out.
  [[nodiscard]] bool is_leaving() const;
  void go_on_stopping();

  // --- the cluster time (timekeeping.cc)
  [[nodiscard]] membership::Moment moment() const;
  void adjust_time();
  void log_clock(const membership::Moment& now);
  // Turns an offset from this node's wall clock into one from the cluster time, if that is known.
  [[nodiscard]] int64_t against_cluster_time(int64_t wall_offset_us) const;

  // --- what Raft says (applying.cc)
  void apply(const raft::LogEntry& entry);
  void answer_requests(const raft::LogEntry& entry,
                       const Result<topology::Applied, topology::Refused>* outcome);
  void restore(const raft::Snapshot& snapshot);
  void map_changed(const topology::ClusterMap& before);
  void log_changes(const topology::ClusterMap& before) const;
  void warn_of_two() const;
  [[nodiscard]] std::string why_stale(const topology::Member& member) const;
  void note_leader();
  void on_event(const membership::Event& event);
  void publish_notes();
  [[nodiscard]] uint32_t loading_notes() const;
  [[nodiscard]] std::optional<uint32_t> count_of(const Behind& behind) const;

  // --- leases, duties, proposals (leading.cc)
  [[nodiscard]] bool must_load_first() const;
  void renew_lease();
  // What has to be applied for a lease of now to count.
  [[nodiscard]] LogIndex map_to_lease_with() const;
  void grant_lease(NodeNumber node);
  void on_lease_request(const bus::Sender& from, const LeaseRequest& request);
  void on_lease_grant(const bus::Sender& from, const LeaseGrant& grant);
  [[nodiscard]] bool may_lead() const;
  [[nodiscard]] bool knows_the_past() const;
  [[nodiscard]] NodeNumber best_successor() const;
  [[nodiscard]] bool do_duties();
  void add_merge(std::vector<topology::MapChange>& changes);
  void push_proposals();
  [[nodiscard]] bool is_late_join(const topology::MapChange& change, uint64_t now);
  [[nodiscard]] ProposeAnswer take_proposal(NodeNumber from, const Propose& proposal);
  void on_propose(const bus::Sender& from, const Propose& proposal);
  void on_propose_answer(const bus::Sender& from, const ProposeAnswer& answer);
  void answer(NodeNumber to, const ProposeAnswer& answer);

  Parts parts_;
  Options options_;
  Phase phase_ = Phase::newcomer;
  bool has_left_ = false;
  bool has_departed_ = false;
  NodeFile file_;
  bool is_secret_kept_ = true;  // else the one of the file is another one
  NodeNumber number_{0};
  std::string host_;  // where others reach this node; empty: not known yet
  topology::ClusterMap map_;
  mutable std::optional<uint64_t> map_hash_;
  // A member is told to join as well; asked while it is alone in its cluster.
  std::vector<HostPort> asked_seeds_;
  // What a member's start said. All others may have moved at once: they are called here, too, until
  // there is a leader.
  std::vector<HostPort> called_seeds_;
  bool is_correcting_ = false;  // correct_addresses() has proposed one
  size_t map_bytes_ = 0;        // encoded, when it was last

  bus::Links& links_;
  PeerBook peers_;
  bus::Channel<ControlMessages> channel_;
  std::unique_ptr<raft::RaftStorage> storage_;
  raft::StoredState stored_;  // of a newcomer, until Raft is made
  std::unique_ptr<raft::Raft> raft_;
  std::unique_ptr<membership::Gossip> gossip_;
  membership::ClusterTime time_;
  std::optional<uint64_t> time_warning_due_us_;
  bool is_wall_clock_off_ = false;
  LeaseHolder lease_;
  LeaseGrants grants_;
  Proposals proposals_;
  Requests requests_;
  FormerMembers former_members_;
  Duties duties_;
  Figures figures_;

  // The leader that others were told of, so that only news is told again.
  NodeNumber known_leader_{0};
  Term known_term_{0};
  uint64_t leads_since_us_ = 0;  // that one, in that term
  LogIndex proposed_{0};         // by duty; the next ones are decided once this is applied
  LogIndex decided_{0};          // the version of the map at the last look
  bool is_announcing_ = false;
  bool wants_shared_data_ = false;           // as the start said
  std::map<NodeNumber, uint16_t> versions_;  // of the protocol, that members speak with this one
  LogLimiter awaited_;                       // members that hinder a merge
  std::set<std::string> joining_;            // identities that are being let in
  std::string last_refusal_;                 // of a newcomer, as it was logged
  // What has come of maps that members send to this newcomer in pieces.
  std::map<bus::PeerId, std::string> arriving_maps_;
  LogLimiter refused_;  // newcomers and why

  TimerId timer_{0};
  uint64_t timer_due_us_ = 0;
  uint64_t join_due_us_ = 0;
  uint64_t announce_due_us_ = 0;
  uint16_t tls_port_ = 0;
  uint64_t lease_due_us_ = 0;
  uint64_t storage_due_us_ = 0;  // to be tried again
  uint64_t duty_due_us_ = 0;
  uint64_t commit_due_us_ = 0;  // 0: not yet, or nothing is to be noted
  uint64_t stop_by_us_ = 0;
  uint64_t listened_us_ = 0;     // how long this process has run since start()
  uint64_t listened_at_us_ = 0;  // when that was last counted
  uint64_t keys_due_us_ = 0;
  uint64_t keys_ = 0;
  uint64_t told_keys_ = 0;
  Behind behind_;
  Behind told_behind_;
  membership::Redundancy redundancy_;
  membership::Redundancy told_redundancy_;
  std::optional<uint64_t> loading_since_us_;  // nothing: its data is loaded
  bool declines_partitions_ = false;
  bool owes_writes_ = false;
  bool is_stuck_ = false;
  uint16_t needed_version_ = 0;
  std::string_view held_;  // since that version
  std::function<void()> stopped_;
  std::deque<std::function<void()>> posts_;
  bool is_breathing_ = false;
  bool is_pumping_ = false;
};

// Sends to a member, or to a node that will be one once the map here knows. What can't be sent is
// lost, as messages may be: all protocols here repeat.
template <class Message>
void Control::send(NodeNumber to, const Message& message) {
  if (links_.find(to)) {
    static_cast<void>(channel_.send(to, message));
  } else if (const auto stranger = peers_.find_stranger(to)) {
    static_cast<void>(channel_.send(*stranger, message));
  }
}

}  // namespace quoris::control

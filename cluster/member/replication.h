// Replication: the data path of a member: cluster/data between the node's store and the bus.
//
// It is there from the start of a node, and waits: for the node to be let in, for a map that says
// that the cluster shares its data, and for what the disk holds (begin()). Frames that come earlier
// are kept until then, as far as there is room; words are not.
//
// Driven by the node: what the member tells is only noted. In the node's next turn receive() takes
// it, which may run commands; run() executes those of this node's own clients, and the end of the
// outbox's turn sends. So one frame per peer, and one write of the log, carry all of a turn.
//
// The server sees of the data path what stands here and in contract/; no header of cluster/data
// comes with it (tests/tidy/rooms.py).
//
// Invariants: outlives the turns of its Member, which tells it everything. `Parts` outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/env.h"
#include "base/log.h"
#include "cluster/member/contract/conflicts.h"
#include "cluster/member/contract/executor.h"
#include "cluster/member/contract/journal.h"
#include "cluster/member/data_path.h"
#include "cluster/member/notification.h"
#include "cluster/member/readiness.h"
#include "cluster/member/remote_eviction.h"
#include "cluster/member/requests.h"
#include "cluster/member/standalone_keys.h"
#include "cluster/member/status.h"
#include "persistence/data_directory.h"
#include "persistence/recovery.h"
#include "store/outbox.h"

namespace quoris::data {
class Network;
class Replicator;
struct Frame;
}  // namespace quoris::data

namespace quoris::member {

class ReplicaRecovery;
class PrimaryTransfers;
class Member;
class Routes;
struct RecoveredReplicas;

class Replication final : public DataPath, public store::BatchListener {
 public:
  struct Parts {
    Env env;  // of the node's loop
    Log& log;
    Member& member;
    store::Store& store;
    store::Outbox& outbox;
    Journal& journal;
    Executor& executor;
    // Called now and then while this node departs and holds nothing any more: it lets go of its
    // clients. False: nobody is waited for. Empty: there are none.
    std::function<bool()> let_go_of_clients = {};
  };

  // Connects itself to the member. REQUIRES: the member was not started.
  explicit Replication(const Parts& parts);
  ~Replication() override;
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  // --- the start --------------------------------------------------------------------------------
  // So many databases a store needs for the partitions and what stands beside them.
  [[nodiscard]] static size_t databases_of(size_t partitions);

  // Recovery is to tell where the copies stand. REQUIRES: the node is a member.
  void watch(persistence::Recovery::Options& recovery);

  // Recovery has found copies, so the cluster keeps its data together, whatever the map here says:
  // after a crash it may lack the last changes. False again from begin() on.
  [[nodiscard]] bool has_recovered_replicas() const;

  struct Loaded {
    const persistence::DataDirectory* directory = nullptr;     // null: nothing is kept
    const persistence::Recovery::Report* recovered = nullptr;  // null: nothing was read
    bool is_logged = false;                                    // the node keeps a log
    int64_t now_ms = 0;                                        // data_time.h
  };

  // What the disk holds is in the store. REQUIRES: the map shares data, the store has all
  // databases_of(), the log (if there is one) listens to the outbox already.
  void begin(const Loaded& loaded);

  [[nodiscard]] bool has_begun() const { return replicator_ != nullptr; }

  // Writes down again where the copies stand: a log that is read from here on has to say so.
  // REQUIRES: has_begun(), no batch of the outbox is open.
  void log_replica_states();

  // What the node had before there were copies, while members bring that together.
  [[nodiscard]] StandaloneKeys& standalone_keys() { return standalone_keys_; }

  // --- clients ----------------------------------------------------------------------------------
  // REQUIRES: has_begun().
  [[nodiscard]] Requests& requests() {
    QUORIS_ASSERT(requests_.has_value());
    return *requests_;
  }

  [[nodiscard]] const Requests& requests() const {
    QUORIS_ASSERT(requests_.has_value());
    return *requests_;
  }

  // Commands, expiry and eviction may change the partition here, and nowhere else. False as well
  // if there is no such partition.
  [[nodiscard]] bool is_led_here(PartitionIndex partition) const;

  // --- memory -----------------------------------------------------------------------------------
  // Bytes of changes that other nodes may ask for, of what waits to be sent, and of what has come
  // for copies here and is not in them yet.
  [[nodiscard]] size_t memory() const;
  // Of recent changes, for copies that come back.
  void set_backlog_max(size_t bytes);
  // `replication-buffer-limit`.
  void set_buffer_limit(size_t bytes);

  // REQUIRES: has_begun().
  [[nodiscard]] RemoteEviction& remote_eviction() { return *remote_eviction_; }

  // --- what is known (replication_status.cc). All REQUIRE: has_begun() ---------------------------
  [[nodiscard]] LocalReplica replica(PartitionIndex partition) const;
  // Changes that another copy has not acknowledged. Nothing: it isn't in line. REQUIRES: the
  // partition is led here.
  [[nodiscard]] std::optional<uint64_t> lag_of(PartitionIndex partition, NodeNumber node) const;
  // All copies are in line and can be reached. REQUIRES: the partition is led here.
  [[nodiscard]] bool are_all_replicas_in_sync(PartitionIndex partition) const;
  // Other replicas that count for min-replicas-to-write. REQUIRES: the partition is led here.
  [[nodiscard]] size_t good_replicas(PartitionIndex partition, uint64_t lag_max_us) const;
  // This node has a lease and its replicas are in sync, short gaps aside (readiness.h).
  [[nodiscard]] bool is_ready() const;
  // A frame from the node's current process has arrived here.
  [[nodiscard]] bool has_heard(NodeNumber node) const;

  [[nodiscard]] ReplicationStatus status() const;
  [[nodiscard]] std::vector<PeerProgress> peer_progress() const;
  // Members without a link, each with the one by way of which it is reached.
  [[nodiscard]] std::vector<std::pair<NodeNumber, NodeNumber>> routes() const;

  [[nodiscard]] Conflicts& conflicts();

  // --- the comparison of copies with their primaries' -------------------------------------------
  // 0: never.
  void set_anti_entropy_interval(uint64_t us);
  // REQUIRES: has_begun().
  void pause_anti_entropy(bool is_paused);
  // Has the copies of a partition that this node leads compared with its own. Returns how many
  // there are in line. REQUIRES: has_begun().
  size_t start_anti_entropy(PartitionIndex partition);

  // --- the end, and a disk that fails -----------------------------------------------------------
  // Other nodes take over what this one leads, which goes on serving all the while. `done` is
  // called from within receive(): when they have, when nobody could, or after a second.
  // REQUIRES: has_begun().
  void leave(std::function<void()> done);
  // All goes on; `done` is not called.
  void stay();

  // This node's disk takes what is written, or not: then others take over as well, until it does
  // again.
  void note_disk(bool is_well);

  // --- words ------------------------------------------------------------------------------------
  // Sent once if `node` can be reached. It may be this one.
  void notify(NodeNumber node, const Notification& notification);
  // The same to every other member.
  void notify_all(const Notification& notification);

  // True if a data link has a long send queue, and its node may yet take it.
  [[nodiscard]] bool has_congested_link();

  // True if notify_all() has added to such a queue since the last call.
  [[nodiscard]] bool take_congested_notification() {
    return std::exchange(has_congested_notification_, false);
  }

  // Those that have come.
  [[nodiscard]] std::vector<Notification> take_notifications() {
    return std::exchange(notifications_, {});
  }

  // --- the node's turn --------------------------------------------------------------------------
  // Takes what has come since the last turn. REQUIRES: commands can be executed.
  void receive();
  // Executes what was submitted here. Before the end of the outbox's turn.
  void run();

  // The leader knows of this life of the node. Before that the node may have been removed.
  [[nodiscard]] bool is_let_in() const { return is_leased_; }

  // The node has had no lease for a second, because it hears no majority; and neither a leader nor
  // a link has come back just now, by which it would get one.
  [[nodiscard]] bool is_cut_off() const;

  // The log has acknowledged more: what waits for it is looked at in the next turn.
  void log_advanced() { has_events_ = true; }

  [[nodiscard]] bool has_work() const;

  // --- DataPath ---------------------------------------------------------------------------------
  [[nodiscard]] std::span<const bus::RowInfo> messages() const override;
  [[nodiscard]] Status on_message(const bus::Sender& from, bus::Words words) override;
  void on_link_up(NodeNumber member, bus::LinkKind link) override;
  void on_link_down(NodeNumber member, bus::LinkKind link) override;
  void on_room(NodeNumber member, bus::LinkKind link) override;
  void on_map(const topology::ClusterMap& map) override;
  void on_lease(LogIndex map_version) override;

  // The node's turn follows, and does it all.
  void run_turn() override {}

  [[nodiscard]] bool wants_turn() const override { return false; }

  // --- store::BatchListener ---------------------------------------------------------------------
  void on_batch(std::span<const store::Mutation> /*batch*/) override {}

  // Behind the replicator's: what it gave to the links leaves.
  void on_turn_end() override;

  // --- for the simulator and tests. REQUIRES: has_begun() ---------------------------------------
  [[nodiscard]] data::Replicator& replicator() { return *replicator_; }

 private:
  class Frames;

  // A frame of another member.
  struct Arrived;

  void start(RecoveredReplicas found);
  [[nodiscard]] bool send(NodeNumber to, const data::Frame& frame);
  // Over this node's own link.
  [[nodiscard]] bool send_notification(NodeNumber to, const Notification& notification);
  void follow_links();
  // Of a frame that comes before begin().
  [[nodiscard]] bool keeps_early(NodeNumber from, const data::Frame& frame);
  void tick();
  [[nodiscard]] bool keeps_something() const;
  [[nodiscard]] uint64_t lease_until_us() const;
  // The partition has keys, and requests go on until the move is over.
  [[nodiscard]] bool can_move_later(PartitionIndex partition) const;
  void hand_over();

  // Of a link.
  struct LinkChange {
    NodeNumber member{0};
    bool is_up = false;
  };

  Parts parts_;
  StandaloneKeys standalone_keys_;
  std::unique_ptr<ReplicaRecovery> recovery_;  // from watch() until begin()

  // From begin() on.
  std::unique_ptr<data::Network> frames_;
  std::unique_ptr<data::Replicator> replicator_;
  std::unique_ptr<Routes> routes_;
  std::optional<Requests> requests_;
  std::optional<RemoteEviction> remote_eviction_;
  uint16_t partitions_ = 0;

  size_t backlog_bytes_max_ = size_t{64} << 20;
  size_t buffer_limit_ = size_t{64} << 20;
  uint64_t anti_entropy_interval_us_ = 0;

  std::map<NodeNumber, uint64_t> congested_since_us_;
  bool has_congested_notification_ = false;

  // Since the last receive().
  bool has_events_ = false;
  LogIndex entered_map_{0};  // the version that the replicator goes by
  bool is_tick_due_ = false;
  uint32_t ticks_ = 0;
  bool is_leased_ = false;
  std::vector<LinkChange> links_;
  std::vector<Arrived> arrived_;
  std::vector<Notification> notifications_;
  size_t early_bytes_ = 0;       // of the frames before begin()
  std::set<NodeNumber> missed_;  // members of which some were dropped

  Readiness readiness_;
  std::unique_ptr<PrimaryTransfers> primary_transfers_;
  bool is_leaving_ = false;
  std::function<void()> left_;  // leave(), until it is called
  uint64_t leave_by_us_ = 0;
  bool is_disk_failing_ = false;  // its disk fails, or has not been well for long
  bool has_disk_failed_ = false;
  uint64_t well_from_us_ = 0;  // so long it has to be

  // When it last had a lease, or was held back, or began; later than now if a link came up since.
  uint64_t leased_us_ = 0;
  bool is_silent_ = false;  // at the last tick that was so long ago

  std::set<NodeNumber> malformed_from_;  // whose last frame made no sense
  bool has_sent_ = false;                // in this turn of the outbox
};

}  // namespace quoris::member

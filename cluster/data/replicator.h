// Replicator: the data path of a node in a cluster. It owns the parts, dispatches messages to them,
// and drives them.
//
// A client's command comes in by submit(), runs at the primary of its keys (here or elsewhere), and
// ends when as many replicas have its change as its level demands.
//
// The caller passes on frames and maps as they come, and calls tick() about forty times a second.
// Then run() executes what waits here, and Outbox::end_turn() ends the turn: first the log, then
// on_turn_end() here, which answers clients and sends. Nothing here blocks.
// Invariants: nothing from other nodes is handled before open(). One thread.
// Start reading at run(), then coordinator.h and leadership.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/data/access_sync.h"
#include "cluster/data/forwarder.h"
#include "cluster/data/hint_delivery.h"
#include "cluster/data/partition.h"
#include "cluster/data/remote_eviction.h"
#include "cluster/data/scrub.h"
#include "store/outbox.h"

namespace quoris::data {

using member::PeerProgress;
using member::ResyncCounts;

class Replicator final : public store::BatchListener {
 public:
  using Parts = ReplicatorParts;

  // Once the primary has been silent this long, writes at ONE become hints. Shorter: they do so
  // during a brief stall. Longer: they wait longer first.
  static constexpr uint64_t kPrimarySilentUs = 500'000;

  Replicator(const Parts& parts, uint16_t partitions);

  // Restores the replicas that the store holds, from the states that ReplicaStateScanner has read.
  // Call it before the first map. `is_truncated`: the end of the log may be lost. `is_forgotten`:
  // there was data, and nothing is known about it.
  void restore(const std::vector<ReplicaState>& replica_states, bool is_truncated,
               bool is_forgotten);
  // Logs the state of every replica again, for a reader who starts at this point of the log.
  // REQUIRES: no batch of the outbox is open.
  void log_replica_states();

  // --- the cluster ------------------------------------------------------------------------------
  void on_map(const topology::ClusterMap& map);
  // The leader has granted a lease to this process, and the map that it named is applied.
  void open();
  void on_link(NodeNumber member, bool is_up);
  // Returns false if the frame is malformed.
  [[nodiscard]] bool on_frame(NodeNumber from, Frame frame);
  // Makes another node the primary. Parts::report_drained follows if nothing prevents that.
  void hand_over(PartitionIndex partition, NodeNumber to);
  // Returns the other nodes that could take over at once; none if the partition isn't led here.
  [[nodiscard]] std::vector<NodeNumber> successors(PartitionIndex partition) const;

  // As BusyWatch::grant().
  [[nodiscard]] std::optional<Withdrawal> grant_withdrawal(NodeNumber from, Withdrawal withdrawal) {
    return context_.busy().grant(from, withdrawal);
  }

  void on_withdrawn(NodeNumber from, const Withdrawal& withdrawal);

  // --- clients: member::Requests describes these ------------------------------------------------
  void submit(Command command, Ended ended) {
    coordinator_.submit(std::move(command), std::move(ended));
  }

  [[nodiscard]] std::optional<LocalRun> begin_run(PartitionIndex partition, uint64_t connection,
                                                  Level read, Level write, bool is_read);

  [[nodiscard]] bool is_settled(PartitionIndex partition, const LocalRun& run, uint64_t now_us) {
    return at(partition).leadership().runner().is_settled(run, now_us);
  }

  void settle_later(Command command, const LocalRun& run, Ended ended);

  [[nodiscard]] Coordinator& coordinator() { return coordinator_; }

  [[nodiscard]] bool is_silent(PartitionIndex partition) const {
    return context_.is_silent(partition, kPrimarySilentUs);
  }

  // --- the other parts --------------------------------------------------------------------------
  [[nodiscard]] const Partition& partition(PartitionIndex index) const { return at(index); }

  [[nodiscard]] const Peers& peers() const { return context_.peers(); }

  [[nodiscard]] HintDelivery& hint_delivery() { return hint_delivery_; }

  [[nodiscard]] RemoteEviction& remote_eviction() { return remote_eviction_; }

  [[nodiscard]] Invalidations& invalidations() { return invalidations_; }

  // --- anti-entropy -----------------------------------------------------------------------------
  // As Leadership::start_anti_entropy(). Returns 0 if the partition isn't led here.
  size_t start_anti_entropy(PartitionIndex partition) {
    return at(partition).is_led_here() ? at(partition).leadership().start_anti_entropy() : 0;
  }

  // Sets Parts::anti_entropy_interval_us.
  void set_anti_entropy_interval(uint64_t us) { anti_entropy_interval_us_ = us; }

  void pause_anti_entropy(bool is_paused) { is_anti_entropy_paused_ = is_paused; }

  [[nodiscard]] bool is_anti_entropy_paused() const { return is_anti_entropy_paused_; }

  // As Leadership::outvoted_by().
  [[nodiscard]] std::optional<NodeNumber> outvoted_by(PartitionIndex partition) const {
    return at(partition).is_led_here() ? at(partition).leadership().outvoted_by() : std::nullopt;
  }

  // --- limits -----------------------------------------------------------------------------------
  void set_buffer_limit(size_t bytes) { context_.set_buffer_limit(bytes); }

  // Sets the size of the replication backlog.
  void set_backlog_max(size_t bytes) { context_.backlog().set_limit(bytes); }

  // --- the turn ---------------------------------------------------------------------------------
  void tick();
  // Executes the requests that have come. Call it before each end of a turn.
  void run();
  // Work is already waiting for the next turn.
  [[nodiscard]] bool wants_turn() const;

  void on_batch(std::span<const store::Mutation> batch) override;
  // The log has the turn's writes. Releases replies, and sends.
  void on_turn_end() override;

  // --- status (replicator_status.cc) ------------------------------------------------------------
  // Counts the partitions whose primary is this node, and that don't serve yet or have a replica
  // out of sync, as of map version `map`.
  struct Behind {
    LogIndex map{0};
    uint32_t partitions = 0;
    std::optional<uint32_t> spare_replicas{};  // the least of any partition led here
    bool has_damaged_replicas = false;         // Takeover::is_held_by_damage() of any
  };

  [[nodiscard]] Behind behind() const;
  [[nodiscard]] std::vector<PeerProgress> peer_progress() const;
  [[nodiscard]] ResyncCounts resync_counts() const;

  [[nodiscard]] const ReplicationStats& total() const { return context_.stats(); }

  // The bytes of all buffers, the backlog, result tables and tombstones.
  [[nodiscard]] size_t memory() const;
  // The part of memory() that Parts::waiting_bytes_max bounds: what waits for a quorum, and what
  // waits for the member that is furthest behind.
  [[nodiscard]] size_t buffered_bytes() const;

  [[nodiscard]] size_t tombstones_memory() const { return hint_delivery_.tombstones().memory(); }

  [[nodiscard]] size_t backlog_bytes() const { return context_.backlog().bytes(); }

 private:
  [[nodiscard]] uint16_t count() const { return static_cast<uint16_t>(partitions_.size()); }

  [[nodiscard]] Partition& at(PartitionIndex index) const { return *partitions_[raw(index)]; }

  void note_boot(NodeNumber node, BootNumber boot);
  // Drops all that belongs to the node's last process.
  void forget_process(NodeNumber node);
  void enter_epochs();
  // Sends the hints and requests that have waited for a map or a link.
  void look_again();
  void receive_all();
  // These return false if the message is malformed.
  [[nodiscard]] bool on_item(NodeNumber from, std::string_view bytes);
  template <class Message>
  [[nodiscard]] bool on(NodeNumber from, Message& message, Item& item);
  [[nodiscard]] bool on_request(NodeNumber from, Request&& request);
  void admit(NodeNumber from, Request&& request);
  void on_own_change(DbIndex db, std::span<const store::Mutation> batch);
  void run_next_anti_entropy();

  Partitions partitions_;
  Context context_;
  HintDelivery hint_delivery_;
  RemoteEviction remote_eviction_{context_, partitions_};
  Invalidations invalidations_{context_};
  Admission admission_{context_, partitions_};
  Forwarder forwarder_{context_, admission_, invalidations_};
  Coordinator coordinator_{forwarder_};
  Scrub scrub_{context_, partitions_};
  AccessSync access_sync_;
  Peers::OnItem on_item_;

  std::string encoded_;  // a buffer for the changes that are made here
  uint64_t anti_entropy_interval_us_;
  uint64_t last_anti_entropy_us_ = 0;  // when the last digest was sent
  uint16_t next_anti_entropy_ = 0;
  bool is_anti_entropy_paused_ = false;
  uint64_t ticks_ = 0;
  size_t awaiting_ = 0;  // the sum of Replica::awaiting() at the last tick
};

}  // namespace quoris::data

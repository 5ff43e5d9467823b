// Replicator: the data path of a node in a cluster.
//
// Clients' commands come in by submit(), run at the primary of their keys (here or elsewhere), and
// end when as many copies have what they did as their level asks for. What the primary does goes to
// the other copies as numbered changes; what is behind is brought into line.
//
// Driven from outside: frames and map as they come, tick() some forty times a second. When all of a
// turn has been told, run() executes what waits here, and Outbox::end_turn() ends the turn: first
// the log, then on_turn_end() here, which answers clients and sends. Nothing here waits.
// Invariants: nothing of other nodes is handled before open(). One thread.
// Start reading at run(), then partition.h.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "cluster/data/access_sync.h"
#include "cluster/data/coordinator.h"
#include "cluster/data/deferred_requests.h"
#include "cluster/data/kept_values.h"
#include "cluster/data/offers.h"
#include "cluster/data/partition.h"
#include "cluster/data/pipe.h"
#include "cluster/data/relief.h"
#include "cluster/data/review.h"
#include "cluster/data/surroundings.h"
#include "cluster/member/contract/journal.h"
#include "store/outbox.h"

namespace quoris::data {

using member::Followers;
using member::Journal;
using member::Walks;
using member::Withdrawal;

class Network {
 public:
  virtual ~Network() = default;
  // False: it surely does not arrive.
  [[nodiscard]] virtual bool send(NodeNumber to, const Turn& turn) = 0;
};

class Replicator final : public store::BatchListener,
                         private Surroundings,
                         private Coordinator::Way {
 public:
  // Less: writes at ONE are owed while a primary has a hiccup. More: they wait longer before they
  // are.
  static constexpr uint64_t kPrimarySilentUs = 500'000;

  // Requests wait while unanswered ones hold more than waiting_bytes_max / kNodeShare in all
  // partitions or / kPartitionShare in their own, or while replies of more than / kPeerShare wait
  // for their node. All are below the limit, so that writes at QUORUM slow down before the replicas
  // of their quorum lose changes.
  static constexpr size_t kNodeShare = 2;
  static constexpr size_t kPartitionShare = 4;
  static constexpr size_t kPeerShare = 8;

  struct Parts {
    std::function<uint64_t()> now_us;          // monotonic
    std::function<int64_t()> now_ms;           // the cluster time
    std::function<uint64_t()> lease_until_us;  // 0: this node has none
    // All newcomers of a move are in line. Called once in an epoch, so whoever hears it repeats
    // what gets lost on the way to the leader; and it must not call on_map() from within.
    std::function<void(PartitionIndex, Epoch)> report_move;
    // A partition may get another primary: nothing is cut off by it for a moment. As above.
    std::function<void(PartitionIndex, Epoch)> report_drained = {};
    std::function<void(std::string_view)> log;
    store::Store& store;
    store::Outbox& outbox;
    Journal& journal;
    Network& network;
    Executor& executor;
    NodeNumber self{0};
    BootNumber boot{0};
    uint64_t lease_us = 0;  // of any member, with the drift of two clocks
    size_t recent_bytes_max = size_t{64} << 20;
    size_t waiting_bytes_max = Pipe::kWaitingMax;  // for each member
    WalkSizes walks = {};
    uint64_t compare_every_us = 30'000'000;  // all copies, with their primaries'; 0: never
    Log* topics = nullptr;                   // Surroundings::tell()
    // Of a key. By its slot, unless told otherwise.
    Owed::PartitionOf partition_of = {};
    member::BusyPeers* busy = nullptr;  // null: no node is ever busy
  };

  Replicator(const Parts& parts, uint16_t partitions);

  // The copies that the store holds, as Recount has read their marks. `is_shortened`: the end of
  // the log may be lost. `is_forgotten`: there was data, and nothing is known of it. Before the
  // first map.
  void restore(const std::vector<Mark>& marks, bool is_shortened, bool is_forgotten);
  // Writes down again where the copies stand: a log that is read from here on has to say so.
  // REQUIRES: no batch of the outbox is open.
  void log_marks();

  // --- the cluster ------------------------------------------------------------------------------
  void on_map(const topology::ClusterMap& map);
  // Another node is to lead the partition: Parts::report_drained follows if nothing hinders it.
  void hand_over(PartitionIndex partition, NodeNumber to);
  // The other nodes that could take it over at once. None if it isn't led here.
  [[nodiscard]] std::vector<NodeNumber> successors(PartitionIndex partition) const;
  // The leader has answered this life of the node, and the map that it named is here.
  void open();
  void on_link(NodeNumber member, bool is_up);
  // An error: the frame makes no sense.
  [[nodiscard]] bool on_turn(NodeNumber from, Turn turn);

  // --- clients ----------------------------------------------------------------------------------
  void submit(Command command, Ended ended);
  // The connection has closed: primaries skip those of its reads that wait for room.
  void abandon_reads(uint64_t connection);

  // A command of this node's own client may run at once, by itself: this node leads the partition,
  // and nothing of the connection is on its way there. `write`: its level, if it is a write.
  [[nodiscard]] bool may_run_here(PartitionIndex partition, uint64_t connection,
                                  Level write) const {
    Partition& led = *partitions_[raw(partition)];
    return led.is_led_here() && led.leadership().may_run(write) && deferred_.empty() &&
           has_room_for_replies(partition) && !coordinator_.has_open(partition, connection) &&
           own_offers_ == 0 && offers_.owed().waiting_for(partition) == 0;
  }

  // Before it runs: begin_run(). Behind it: is_settled(), and if that is false settle_later().
  // REQUIRES: may_run_here().
  [[nodiscard]] LocalRun begin_run(PartitionIndex partition, Level read, Level write,
                                   bool is_read) {
    ++commands_;
    access_sync_.note_used(partition);
    const uint64_t before = at(partition).copy().mark().place.count;
    return {.before = before, .read = read, .write = write, .is_read = is_read};
  }

  [[nodiscard]] bool is_settled(PartitionIndex partition, const LocalRun& ran, uint64_t connection,
                                uint64_t now_us) {
    return at(partition).leadership().is_settled(ran, connection, now_us);
  }

  [[nodiscard]] bool has_changed_nothing(PartitionIndex partition, const LocalRun& ran) const {
    return at(partition).copy().mark().place.count == ran.before;
  }

  // `content`: of a command that has changed nothing, and may be submitted again.
  void settle_later(PartitionIndex partition, const LocalRun& ran, const Ticket& ticket,
                    std::string&& content);

  // Tells the executor what is settled by now. Before commands of connections go on.
  void settle_all();

  // Has the copies of a partition that this node leads compared with its own. Returns how many
  // there are in line.
  size_t compare_copies(PartitionIndex partition) {
    return at(partition).is_led_here() ? at(partition).leadership().compare_copies() : 0;
  }

  // As Parts has it.
  void compare_every(uint64_t us) { parts_.compare_every_us = us; }

  void pause_comparing(bool is_paused) { is_comparing_paused_ = is_paused; }

  [[nodiscard]] bool is_comparing_paused() const { return is_comparing_paused_; }

  // Reads that copies answered while the primary was silent.
  [[nodiscard]] uint64_t agreed_reads() const { return coordinator_.agreed(); }

  // The connection has requests under way that go to the partition's primary, probes aside.
  [[nodiscard]] bool has_open_command(PartitionIndex partition, uint64_t connection) const {
    return coordinator_.has_open_command(partition, connection);
  }

  [[nodiscard]] bool has_open_write(PartitionIndex partition, uint64_t connection) const {
    return coordinator_.has_open_write(partition, connection);
  }

  // A write of the connection to the partition is owed: nothing that it asked before is asked from
  // now on. REQUIRES: !has_open_write().
  void note_owed(PartitionIndex partition, uint64_t connection) {
    at(partition).note_request(connection);
    coordinator_.give_up_reads(partition, connection);
  }

  [[nodiscard]] bool has_heard(NodeNumber node) const override;

  // The partition's primary can't be reached, or has not answered for a while.
  [[nodiscard]] bool is_silent(PartitionIndex partition) const {
    return is_silent(partition, kPrimarySilentUs);
  }

  // Writes that this node takes in the place of their primaries; removals that are remembered.
  [[nodiscard]] Offers& offers() override { return offers_; }

  // What nodes whose memory is full get from others.
  [[nodiscard]] Relief& relief() { return relief_; }

  // Leadership::outvoted_by(), of a partition that is led here.
  [[nodiscard]] std::optional<NodeNumber> outvoted_by(PartitionIndex partition) const {
    return at(partition).is_led_here() ? at(partition).leadership().outvoted_by() : std::nullopt;
  }

  // Leadership::good_replicas(), of a partition that is led here.
  [[nodiscard]] size_t good_replicas(PartitionIndex partition, uint64_t lag_max_us) const {
    return at(partition).leadership().good_replicas(lag_max_us);
  }

  // Leadership::lag_of(), of a partition that is led here.
  [[nodiscard]] std::optional<uint64_t> lag_of(PartitionIndex partition, NodeNumber node) const {
    return at(partition).leadership().lag_of(node);
  }

  // What clients that keep values have to hear.
  [[nodiscard]] KeptValues& kept_values() { return kept_values_; }

  // --- busy nodes (replicator_requests.cc) ------------------------------------------------------
  [[nodiscard]] bool is_blocked(PartitionIndex partition, Level level) const override;
  // Promises to refuse the coordinator's requests that have not been read yet. Returns nothing if
  // the withdrawal is between other processes. It may be called while a request runs.
  [[nodiscard]] std::optional<Withdrawal> grant_withdrawal(NodeNumber from, Withdrawal withdrawal);
  void on_withdrawn(NodeNumber from, const Withdrawal& withdrawal);

  // --- time -------------------------------------------------------------------------------------
  void tick();
  // Executes the requests that came. Before each end of a turn.
  void run();

  // Something waits for the next turn already.
  [[nodiscard]] bool wants_turn() const {
    return has_work_ || !requests_.empty() || !answers_.empty() || !copy_answers_.empty() ||
           can_serve_deferred();
  }

  // --- store::BatchListener ---------------------------------------------------------------------
  void on_batch(std::span<const store::Mutation> batch) override;
  // The log has the turn. Answers what may be answered, and sends.
  void on_turn_end() override;

  [[nodiscard]] const Partition& partition(PartitionIndex index) const {
    return *partitions_[raw(index)];
  }

  // Partitions that this node is to lead and does not serve yet, or of which not all copies are in
  // line, as of that map.
  struct Behind {
    LogIndex map{0};
    uint32_t partitions = 0;
    std::optional<uint32_t> spare_replicas{};  // the least of any partition led here
    bool has_damaged_replicas = false;         // Leadership::is_held_by_damage() of any
  };

  [[nodiscard]] Behind behind() const;

  // All copies of a partition are in line and can be reached. REQUIRES: it is led here.
  [[nodiscard]] bool has_all_copies(PartitionIndex partition) const {
    return at(partition).leadership().has_all_copies();
  }

  // Frames that wait for a newer map.
  [[nodiscard]] size_t held() const;

  // Bytes of changes that other nodes may ask for, of what waits to be sent, and of what has come
  // for copies here and is not in them yet.
  [[nodiscard]] size_t memory() const;

  // The part of memory() that Parts::waiting_bytes_max bounds: what waits for a quorum, and what
  // waits for the member that is furthest behind.
  [[nodiscard]] size_t buffered_bytes() const;
  void set_buffer_limit(size_t bytes);

  // The part of memory() that is the replication backlog.
  [[nodiscard]] size_t backlog_bytes() const { return recent_bytes_; }

  // Bytes of them that are for removals.
  [[nodiscard]] size_t removals_memory() const { return offers_.removals().memory(); }

  // Of recent changes, for copies that come back.
  void set_recent_max(size_t bytes);

  [[nodiscard]] const Figures& total() const { return figures_; }

  [[nodiscard]] std::vector<Followers> followers() const;

  [[nodiscard]] Walks walks() const;

 private:
  struct Peer {
    explicit Peer(size_t waiting_max) : pipe(waiting_max) {}

    Pipe pipe;
    BootNumber boot{0};
    bool is_up = false;
    bool is_heard = false;  // a frame of this boot has arrived
    bool is_after_first_release = false;
    uint64_t told_newest = 0;
    uint64_t well_us = 0;       // when it last said something, or had nothing to say
    std::deque<Turn> held;      // until the map here is as new, and their turn comes
    bool is_senseless = false;  // one of them was
    size_t handled = 0;         // bytes of them, in this turn
    uint64_t round = 0;         // confirmed
    LogIndex round_map{0};
    std::deque<PartitionIndex> walks;  // to it, that wait for others to end
    std::set<PartitionIndex> given;    // of walks that have begun; some may have ended
  };

  struct Settled {
    PartitionIndex partition{0};
    Ticket ticket;
    Outcome outcome = Outcome::done;
    std::string content;
  };

  // Partitions, each once, in the order in which they came.
  class Marked {
   public:
    explicit Marked(size_t partitions) : is_marked_(partitions) {}

    void add(PartitionIndex index) {
      if (is_marked_[raw(index)]) return;
      is_marked_[raw(index)] = true;
      all_.push_back(index);
    }

    // Visits and forgets them; `visit` may add some, for the next time.
    template <class Visit>
    void take(const Visit& visit) {
      std::vector<PartitionIndex> taken;
      taken.swap(all_);
      for (const PartitionIndex index : taken) is_marked_[raw(index)] = false;
      for (const PartitionIndex index : taken) visit(index);
      if (!all_.empty()) return;
      taken.clear();
      all_.swap(taken);  // keeps its memory
    }

   private:
    std::vector<PartitionIndex> all_;
    std::vector<bool> is_marked_;
  };

  struct Written {
    PartitionIndex partition{0};
    uint64_t generation = 0;
    uint64_t count = 0;
    uint64_t position = 0;  // of the log
  };

  // --- Surroundings
  [[nodiscard]] NodeNumber self() const override { return parts_.self; }

  [[nodiscard]] uint64_t now_us() const override { return parts_.now_us(); }

  [[nodiscard]] int64_t now_ms() const override { return parts_.now_ms(); }

  [[nodiscard]] const topology::ClusterMap& map() const override { return map_; }

  [[nodiscard]] bool has_lease(uint64_t at_us) const override {
    if (!lease_until_us_) lease_until_us_ = parts_.lease_until_us();
    return at_us < *lease_until_us_;
  }

  [[nodiscard]] Copies& copies() override { return copies_; }

  [[nodiscard]] Executor& executor() override { return parts_.executor; }

  [[nodiscard]] const WalkSizes& walk_sizes() const override { return parts_.walks; }

  [[nodiscard]] bool may_walk() const override { return walk_rest_us_ == 0 || walk_looks_ > 0; }

  void note_walked(size_t looks) override;
  [[nodiscard]] size_t slice_bytes() const override;

  [[nodiscard]] Figures& figures() override { return figures_; }

  void send(NodeNumber to, const Item& item) override;
  void send_change(NodeNumber to, const Bytes& item) override;
  [[nodiscard]] bool is_linked(NodeNumber to) const override;
  [[nodiscard]] bool has_room(NodeNumber to) const override;
  [[nodiscard]] bool is_receiving(NodeNumber from) const override;
  [[nodiscard]] bool fits(NodeNumber to, size_t bytes) const override;

  [[nodiscard]] bool is_after_first_release(NodeNumber to) const override {
    const auto peer = peers_.find(to);
    return peer != peers_.end() && peer->second.is_after_first_release;
  }

  void offer_here(Offer offer) override;
  [[nodiscard]] bool may_begin_walk(NodeNumber to) override;

  void note_walk(PartitionIndex partition, NodeNumber to) override {
    peer_of(to).given.insert(partition);
  }

  void queue_walk(PartitionIndex partition, NodeNumber to) override;
  void note_work(PartitionIndex partition) override;
  void note_written(PartitionIndex partition, uint64_t generation, uint64_t count,
                    bool is_mark) override;
  void note_recent(PartitionIndex partition, size_t bytes) override;
  [[nodiscard]] uint64_t ask_round(PartitionIndex partition) override;

  void await_round(PartitionIndex partition) override { asking_.add(partition); }

  [[nodiscard]] bool has_confirmed(NodeNumber node, uint64_t round) const override;
  void answer(NodeNumber to, Answer answer) override;
  void answer_for_copy(NodeNumber to, CopyAnswer answer) override;
  void settle(PartitionIndex partition, const Ticket& ticket, Outcome outcome,
              std::string&& content) override;
  void report_move(PartitionIndex partition, Epoch epoch) override;
  void report_loss(PartitionIndex partition) override;
  void report_difference(PartitionIndex partition) override;

  [[nodiscard]] uint64_t log_room() const override { return parts_.journal.room(); }

  void report_drained(PartitionIndex partition, Epoch epoch) override {
    if (parts_.report_drained) parts_.report_drained(partition, epoch);
  }

  void log(std::string_view line) override { parts_.log(line); }

  // --- Coordinator::Way
  [[nodiscard]] const topology::Partition* entry(PartitionIndex partition) const override;
  [[nodiscard]] bool is_current(const topology::Primary& primary) const override;
  uint64_t send(NodeNumber to, Request request) override;
  bool take_back(PartitionIndex partition, const topology::Primary& executor,
                 uint64_t position) override;
  [[nodiscard]] uint64_t working_us() const override;
  [[nodiscard]] uint64_t paused_us(PartitionIndex partition) const override;
  [[nodiscard]] bool is_busy(NodeNumber node) const override;

  [[nodiscard]] bool has_offered(PartitionIndex partition) override {
    return offers_.offer_for(partition);
  }

  void ask_copies(CopyQuestion question) override;

  [[nodiscard]] uint16_t count() const { return static_cast<uint16_t>(partitions_.size()); }

  [[nodiscard]] Partition& at(PartitionIndex index) const { return *partitions_[raw(index)]; }

  [[nodiscard]] Peer& peer_of(NodeNumber node) {
    return peers_.try_emplace(node, parts_.waiting_bytes_max).first->second;
  }

  void touch(PartitionIndex index) { touched_.add(index); }

  [[nodiscard]] bool is_silent(PartitionIndex partition, uint64_t for_us) const;
  [[nodiscard]] bool has_busy_peer() const;
  [[nodiscard]] bool is_in_service(NodeNumber node) const;
  void follow_busy_peers();
  [[nodiscard]] bool refuse_if_withdrawn(NodeNumber from, const Request& request);
  void compare_next();
  void tell_newest(Peer& peer);
  void on_own_change(DbIndex db, std::span<const store::Mutation> batch);
  void note_boot(NodeNumber node, BootNumber boot);
  [[nodiscard]] bool is_primary(NodeNumber node) const;
  void handle_held(NodeNumber from);
  [[nodiscard]] bool on_item(NodeNumber from, std::string_view bytes);
  void take_log();
  void begin_walks();
  void work();
  void forget_recent();
  void flush();

  // --- requests that wait for room (replicator_buffers.cc)
  // REQUIRES: the partition is led here.
  [[nodiscard]] bool has_room_for_replies(PartitionIndex partition) const {
    const size_t limit = parts_.waiting_bytes_max;
    return *unanswered_bytes() < limit / kNodeShare &&
           at(partition).leadership().unanswered_bytes() < limit / kPartitionShare;
  }

  [[nodiscard]] bool is_for_this_primary(const Request& request) const;
  [[nodiscard]] bool has_room_for(NodeNumber from, const Request& request) const override;
  // Gives the request to its partition, now or when there is room. REQUIRES: it is a Request.
  void admit(NodeNumber from, Item&& item);
  void refuse(const DeferredRequests::Deferred& deferred);
  void serve_deferred();
  [[nodiscard]] bool can_serve_deferred() const;
  void refuse_outdated_deferred();
  void drop_deferred_of(NodeNumber node);
  void drop_abandoned(NodeNumber from, const AbandonedReads& reads);

  Parts parts_;
  Copies copies_;
  Coordinator coordinator_;
  Offers offers_;
  topology::ClusterMap map_;
  bool is_open_ = false;
  std::vector<std::unique_ptr<Partition>> partitions_;
  std::map<NodeNumber, Peer> peers_;
  Relief relief_;
  KeptValues kept_values_;
  Review review_;
  AccessSync access_sync_;
  DeferredRequests deferred_;

  Marked touched_;                // in this turn
  Marked asking_;                 // they have reads that wait for a round
  std::vector<Written> written_;  // in this turn
  std::string encoded_;           // the last change that was made here
  std::vector<Written> marks_written_;
  std::deque<Written> logging_;
  std::deque<Written> syncing_;  // marks
  std::deque<Answer> answers_;   // to this node's own coordinator
  std::deque<std::pair<NodeNumber, CopyAnswer>> copy_answers_;
  // Of its own coordinator, to itself; and what it owes to itself.
  std::deque<std::variant<Request, Offer, CopyQuestion>> requests_;
  size_t own_offers_ = 0;  // of these
  std::vector<Settled> settled_;
  std::deque<PartitionIndex> working_;  // they have work that is done in slices
  std::vector<bool> is_working_;        // of each partition: it is one of them
  bool has_work_ = false;               // more than one turn's
  // Walks beside clients: commands that ran here since the last tick, the rest behind each slice
  // that follows from those before it, when the next one may begin, and what is left of this one.
  uint32_t commands_ = 0;
  uint64_t walk_rest_us_ = 0;
  uint64_t walk_from_us_ = 0;
  size_t walk_looks_ = 0;
  // As asked in this turn: it ends sooner only by a newer map.
  mutable std::optional<uint64_t> lease_until_us_;
  uint64_t compared_us_ = 0;  // when the last partition's copies were
  uint16_t next_compared_ = 0;
  bool is_comparing_paused_ = false;
  uint64_t ticked_us_ = 0;  // by working_us()
  uint64_t tick_us_ = 0;    // between the last two ticks
  uint64_t round_ = 0;
  bool is_round_open_ = false;  // in this turn
  std::deque<std::pair<PartitionIndex, size_t>> recent_order_;
  size_t recent_bytes_ = 0;
  uint64_t worked_ = 0;  // Breath::total() of the store when the turn began
  size_t awaiting_ = 0;  // of all copies (Copy::awaiting()), at the last tick
  Figures figures_;
};

}  // namespace quoris::data

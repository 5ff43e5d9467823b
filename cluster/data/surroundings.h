// Surroundings: what the parts of a partition ask of the node around them, which is Replicator.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/tally.h"
#include "cluster/data/copies.h"
#include "cluster/data/messages.h"
#include "cluster/data/pipe.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

using member::Executor;
using member::Figures;
using member::Ticket;

class Offers;

// How finely walks cut a partition, and how much is done at a time.
struct WalkSizes {
  // Fewer: less is listed where little differs, and more hashes are sent. 8 are best where one key
  // in a hundred differs.
  uint32_t keys_of_leaf = 8;
  uint32_t leaves_at_once = 256;
  size_t bytes_at_once = size_t{128} << 10;
  // Looks at a key in a turn, about a millisecond. More: copies are in line sooner, and clients
  // wait longer meanwhile.
  size_t looks_of_turn = 8'000;
};

class Surroundings {
 public:
  // `topics`: where what becomes of changes and copies is told. Null: nowhere.
  explicit Surroundings(Log* topics) : topics_(topics) {}

  virtual ~Surroundings() = default;
  Surroundings(const Surroundings&) = delete;
  Surroundings& operator=(const Surroundings&) = delete;

  // Costs two comparisons while the topic is off.
  template <class... Args>
  void tell(LogTopic topic, fmt::format_string<Args...> format, Args&&... args) const {
    if (topics_ != nullptr) topics_->topic(topic, format, std::forward<Args>(args)...);
  }

  // For what costs something before it can be told.
  [[nodiscard]] bool tells(LogTopic topic) const {
    return topics_ != nullptr && (topics_->topics() & static_cast<uint32_t>(topic)) != 0;
  }

  // The sum of Leadership::unanswered_bytes() of all partitions.
  [[nodiscard]] const Tally::Sum& unanswered_bytes() const { return unanswered_bytes_; }

  [[nodiscard]] virtual NodeNumber self() const = 0;
  [[nodiscard]] virtual uint64_t now_us() const = 0;  // monotonic
  [[nodiscard]] virtual int64_t now_ms() const = 0;   // the cluster time
  // The clock of request timeouts, which stands still while this node is busy.
  [[nodiscard]] virtual uint64_t working_us() const = 0;
  // The time since the last tick if a busy node holds up the partition's requests, otherwise 0.
  [[nodiscard]] virtual uint64_t paused_us(PartitionIndex partition) const = 0;
  [[nodiscard]] virtual const topology::ClusterMap& map() const = 0;
  [[nodiscard]] virtual bool has_lease(uint64_t at_us) const = 0;
  [[nodiscard]] virtual Copies& copies() = 0;
  [[nodiscard]] virtual Executor& executor() = 0;
  [[nodiscard]] virtual Offers& offers() = 0;
  [[nodiscard]] virtual const WalkSizes& walk_sizes() const = 0;
  // Walks rest now and then beside clients. What is done for them is told, in looks at a key, and
  // `slice_bytes` of values are as much as one slice takes.
  [[nodiscard]] virtual bool may_walk() const = 0;
  virtual void note_walked(size_t looks) = 0;
  [[nodiscard]] virtual size_t slice_bytes() const = 0;
  [[nodiscard]] virtual Figures& figures() = 0;

  virtual void send(NodeNumber to, const Item& item) = 0;
  // Dropped if `to` falls too far behind, who is told of it then.
  virtual void send_change(NodeNumber to, const Bytes& item) = 0;
  // What is sent goes out now, and does not wait.
  [[nodiscard]] virtual bool is_linked(NodeNumber to) const = 0;
  [[nodiscard]] virtual bool has_room(NodeNumber to) const = 0;
  // The buffers have room for the reply to this request.
  [[nodiscard]] virtual bool has_room_for(NodeNumber from, const Request& request) const = 0;
  // A large item is coming from there: it is not silent.
  [[nodiscard]] virtual bool is_receiving(NodeNumber from) const = 0;
  // So many bytes of changes may go there, and there is room for as many new ones.
  [[nodiscard]] virtual bool fits(NodeNumber to, size_t bytes) const = 0;
  // A frame from the node's current process has arrived here.
  [[nodiscard]] virtual bool has_heard(NodeNumber node) const = 0;
  // Its program speaks bus::kVersionAfterFirstRelease.
  [[nodiscard]] virtual bool is_after_first_release(NodeNumber to) const = 0;
  // To this node itself, in order with the requests of its clients.
  virtual void offer_here(Offer offer) = 0;
  // There is room, and few walks to that node are under way.
  [[nodiscard]] virtual bool may_begin_walk(NodeNumber to) = 0;
  virtual void note_walk(PartitionIndex partition, NodeNumber to) = 0;  // it has begun
  // Copy::begin_asked_walk() is called when there is.
  virtual void queue_walk(PartitionIndex partition, NodeNumber to) = 0;

  // The partition has work that is done in slices: Partition::work() is called, from this turn on,
  // for as long as there is some.
  virtual void note_work(PartitionIndex partition) = 0;

  // Journal::room().
  [[nodiscard]] virtual uint64_t log_room() const = 0;

  // A change, or a mark, of a copy was written in this turn. Copy::on_logged() tells when it is as
  // safe as it has to be; `is_mark`: fsynced under every policy.
  virtual void note_written(PartitionIndex partition, uint64_t generation, uint64_t count,
                            bool is_mark) = 0;

  // So many bytes more are remembered of recent changes, for copies that come back.
  virtual void note_recent(PartitionIndex partition, size_t bytes) = 0;

  // Reads of this turn are answered when a quorum has confirmed this round.
  [[nodiscard]] virtual uint64_t ask_round(PartitionIndex partition) = 0;
  // The partition still waits for one of these rounds.
  virtual void await_round(PartitionIndex partition) = 0;
  [[nodiscard]] virtual bool has_confirmed(NodeNumber node, uint64_t round) const = 0;

  virtual void answer(NodeNumber to, Answer answer) = 0;
  virtual void answer_for_copy(NodeNumber to, CopyAnswer answer) = 0;
  // Tells the fate of a command that ran by itself, for Executor::settle().
  virtual void settle(PartitionIndex partition, const Ticket& ticket, Outcome outcome,
                      std::string&& content) = 0;

  // All newcomers of a move are in line.
  virtual void report_move(PartitionIndex partition, Epoch epoch) = 0;

  // A partition that is to be handed over has nothing open.
  virtual void report_drained(PartitionIndex partition, Epoch epoch) = 0;

  // Copies that were taken although what they may lack is lost with all others.
  virtual void report_loss(PartitionIndex partition) = 0;

  // This node's copy is not what its place says.
  virtual void report_difference(PartitionIndex partition) = 0;

  virtual void log(std::string_view line) = 0;

 private:
  Log* topics_;
  Tally::Sum unanswered_bytes_ = Tally::make_sum();
};

}  // namespace quoris::data

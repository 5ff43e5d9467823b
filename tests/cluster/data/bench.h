// Bench: one node's data path, and other members that say what a test tells them to.
//
// Node 1 is the shipped code with a store, an outbox and a log that is always on disk. The others
// have nothing but the other end of its pipes. The map has one partition unless told otherwise.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/field_codec.h"
#include "cluster/data/replica/replica_state_scanner.h"
#include "cluster/data/replicator.h"
#include "store/write/writer.h"
#include "tests/store/test_rng.h"

namespace quoris::data::testing {

inline constexpr NodeNumber kSelf{1};
inline constexpr NodeNumber kSecond{2};
inline constexpr NodeNumber kThird{3};
inline const std::vector<NodeNumber> kAll = {kSelf, kSecond, kThird};

class Bench final : public store::BatchListener, Journal, Network, Executor {
 public:
  explicit Bench(uint16_t partitions = 1, size_t backlog_bytes = size_t{1} << 20,
                 size_t waiting_bytes = Pipe::kWaitingMax, const ResyncSizes& resyncs = {},
                 Disk* disk = nullptr, bool is_unsplit = false);

  // --- the cluster -------------------------------------------------------------------------------
  // The next epoch of all partitions. The map is applied here.
  void begin_epoch(NodeNumber primary, const std::vector<NodeNumber>& replicas,
                   const std::vector<NodeNumber>& future = {});
  // The others live and have links. This node may speak.
  void open();
  // Another process of that member.
  void restart(NodeNumber member);
  // The same, and the same map begins an epoch with that primary.
  void restart(NodeNumber member, NodeNumber primary);
  void link(NodeNumber member, bool is_up);
  // As the leader does with one that is silent.
  void declare_down(NodeNumber member);
  // It is down, and an operator has removed it for good.
  void remove(NodeNumber member);
  // The same with FORCE.
  void give_up(NodeNumber member);
  // From the next map on, the cluster uses numbered databases.
  void use_databases();

  // --- talk --------------------------------------------------------------------------------------
  // False: it made no sense.
  bool say(NodeNumber from, const Item& item);
  // All that `to` got of a kind since it was asked last.
  template <class Message>
  std::vector<Message> heard(NodeNumber to);

  // The same for all kinds.
  std::vector<Item> heard_all(NodeNumber to) { return std::exchange(members_.at(to).heard, {}); }

  // Where a member's copy stands. The answer to it is in heard().
  void report_position(NodeNumber from, const ReplicaState& state, uint64_t request = 1);
  void acknowledge(NodeNumber from, uint64_t count);
  void ask(NodeNumber from, uint64_t id, const std::string& content, Level level = Level::quorum);

  // --- time --------------------------------------------------------------------------------------
  void turn();
  void pass(uint64_t ms);  // with ticks, 25 ms apart

  // --- what is there -----------------------------------------------------------------------------
  [[nodiscard]] PartitionEpoch where(uint16_t partition = 0) const {
    return {.partition = PartitionIndex{partition}, .epoch = epoch_};
  }

  [[nodiscard]] const Replica& replica(uint16_t partition = 0) const {
    return replicator->partition(PartitionIndex{partition}).replica();
  }

  [[nodiscard]] std::string value_of(const std::string& key, uint16_t partition = 0);
  // As a start finds it in the log, or in what is left of it from a batch on.
  [[nodiscard]] ReplicaState logged_state(uint16_t partition = 0, size_t from = 0) const;

  [[nodiscard]] size_t logged() const { return log_.size(); }

  [[nodiscard]] const std::vector<std::string>& log() const { return log_; }

  // A change that sets a key, as a primary sends it.
  [[nodiscard]] std::string put(const std::string& key, const std::string& value);
  [[nodiscard]] std::string batch_of(const store::Mutation& mutation) const;

  uint64_t now_us = 1'000'000;
  uint64_t us_of_look = 0;                 // each look at the clock takes so long
  int64_t clock_off_ms = 0;                // the wall clock is so much ahead
  std::vector<ChangedKeys> changed;        // what this node's clients heard of
  Requester running;                       // whose commands run here
  bool syncs = true;                       // the log does, at once
  bool writes = true;                      // it does at all
  uint64_t room_left = uint64_t{1} << 30;  // of the log
  BootNumber addressed{1};                 // this node's process that others speak to
  size_t drained = 0;                      // partitions that came to rest to be given away
  size_t moved = 0;                        // ... whose newcomers may take over
  std::vector<NodeNumber> proposed;        // as primaries instead of this node
  bool names_keys = false;                 // keys_of() knows the keys of "GET key..."
  std::function<void(topology::ClusterMap&)> edit_map;  // called by begin_epoch(), if set
  std::function<uint64_t()> cpu_ns = [] { return uint64_t{0}; };
  bool lacks_cpu = false;    // the node waits for a core all the time, under `appendfsync always`
  bool holds_syncs = false;  // as the data path has last asked
  store::Store store;
  store::Outbox outbox;
  std::optional<ReplicatorParts> parts;
  std::optional<Replicator> replicator;

 private:
  struct Member {
    BootNumber boot{1};
    Pipe pipe;
    std::vector<Item> heard;
  };

  void replace_process(NodeNumber number);

  void on_batch(std::span<const store::Mutation> batch) override;

  void on_turn_end() override {}

  [[nodiscard]] uint64_t appended() const override { return log_.size(); }

  [[nodiscard]] uint64_t acknowledged() const override { return writes ? log_.size() : 0; }

  [[nodiscard]] uint64_t synced() const override { return syncs && writes ? log_.size() : 0; }

  void request_sync() override {}

  [[nodiscard]] uint64_t room() const override { return room_left; }

  [[nodiscard]] bool syncs_each_commit() const override { return lacks_cpu; }

  void hold_syncs(bool holds) override { holds_syncs = holds; }

  [[nodiscard]] bool send(NodeNumber to, const Frame& turn) override;
  void execute(PartitionIndex partition, std::string_view content, std::string& reply) override;

  bool read(PartitionIndex partition, std::string_view content, std::string& reply) override {
    execute(partition, content, reply);
    return true;
  }

  [[nodiscard]] ReadKeys keys_of(std::string_view content) const override;

  [[nodiscard]] Requester requester() const override { return running; }

  void on_changed(const ChangedKeys& news) override { changed.push_back(news); }

  uint16_t partitions_;
  Epoch epoch_{0};
  topology::ClusterMap map_;
  std::map<NodeNumber, Member> members_;
  std::vector<std::string> log_;
  store::KeyspaceStats stats_;
  store::testing::TestRng rng_;
  uint64_t version_ = uint64_t{1} << 40;
};

// A whole copy there.
[[nodiscard]] ReplicaState state_at(Epoch epoch, uint64_t count);

// This node leads an empty partition, and the others are in line.
void lead(Bench& bench);

// The second member leads, and has brought this node's empty copy into line.
void follow(Bench& bench, bool gets_results = true);

template <class Message>
std::vector<Message> Bench::heard(NodeNumber to) {
  std::vector<Message> found;
  for (const Item& item : members_.at(to).heard) {
    if (const auto* message = std::get_if<Message>(&item)) found.push_back(*message);
  }
  std::erase_if(members_.at(to).heard,
                [](const Item& item) { return std::holds_alternative<Message>(item); });
  return found;
}

}  // namespace quoris::data::testing

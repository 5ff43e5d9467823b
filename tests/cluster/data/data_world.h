// DataWorld: some nodes' data paths over a simulated network, log and leader, with clients that ask
// for keys and faults that strike while they do. One seed is one run.
//
// The leader is a stand-in with what Raft and leases promise: one row of maps, nobody declared down
// before its lease is over. All else is the shipped code: stores, outboxes, replicators.
// finish() ends the faults, waits until all copies are in line, and judges: copies at the same
// place have had the same values at every moment, and each key's history is linearizable.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/data/replica/replica_state_scanner.h"
#include "cluster/data/replicator.h"
#include "sim/history.h"
#include "store/write/writer.h"
#include "tests/store/test_rng.h"

namespace quoris::data::testing {

struct WorldOptions {
  uint64_t seed = 1;
  size_t nodes = 3;
  size_t replicas = 3;
  bool is_always = false;  // appendfsync
  bool has_moves = false;
  unsigned faults = 8;
  uint64_t time_us = 4'000'000;
  size_t backlog_bytes = 8'000;              // little, so that some copies need a walk
  size_t waiting_bytes = Pipe::kWaitingMax;  // little: changes to slow members are dropped
  bool has_amnesia = false;                  // some starts find that the log is gone
  bool has_dead = false;                     // one node never comes back, and is removed
  bool runs_here = false;                    // commands run by themselves where they may
  bool has_hints = false;                    // some keys are written at ANY as well
  bool trace = false;
};

class DataWorld {
 public:
  explicit DataWorld(const WorldOptions& options);
  ~DataWorld();

  void run();

  // Empty: all is as it should be.
  [[nodiscard]] const std::string& complaint() const { return complaint_; }

  [[nodiscard]] size_t answered() const { return answered_; }

  [[nodiscard]] size_t asked() const { return history_.size(); }

  // Writes to keys that are written at ANY as well.
  [[nodiscard]] size_t stamped() const { return stamped_.size(); }

  [[nodiscard]] bool has_declared_loss() const { return losses_ > 0; }

 private:
  struct Machine;
  struct Client;

  void at(uint64_t delay_us, std::function<void()> event);
  void run_until(uint64_t time_us);
  void say(const std::string& line);
  void complain(const std::string& what);

  // The leader.
  void lead();
  void commit(const std::function<void(topology::ClusterMap&)>& change, const std::string& what);
  void spread_map(size_t node, bool at_once);
  void give_primary(topology::ClusterMap& map, topology::Partition& entry, bool is_forced);
  void begin_move();
  void on_report(PartitionIndex partition, Epoch epoch);

  // Machines.
  void start(size_t node);
  void crash(size_t node, bool is_power_cut);
  void turn(size_t node);
  void cut(size_t a, size_t b, bool is_cut);
  void strike();
  void heal();

  // Clients.
  void ask(size_t client);
  void submit(size_t node, size_t operation, size_t client, Command command);
  // False: it has to be submitted.
  [[nodiscard]] bool run_here(size_t operation, size_t client, const Command& command);
  void note_end(size_t operation, uint64_t life, Outcome outcome, const std::string& reply);
  void start_anti_entropy(size_t node);
  [[nodiscard]] bool is_settled();
  void tell_state(uint16_t partition);
  void judge();

  // --- keys that are written at ANY as well (data_hints.cc)
  // A client at the node writes to one of them, at ANY or at QUORUM.
  void write_hint(size_t client);
  void take_at_any(size_t node, const std::string& key, uint64_t id, bool is_removal);
  // What a command on them was stamped with.
  void note_stamp(const std::vector<std::string>& words, store::Version version);
  // The log of the node is shorter now, or it never comes back.
  void lose_hints(size_t node, bool is_for_good);
  [[nodiscard]] bool are_debts_settled();
  void judge_hints();

  // A write to one of these keys.
  struct KnownWrite {
    std::string key;
    bool is_removal = false;
    bool is_answered = false;
    uint64_t version = 0;  // 0: it was not executed
    std::optional<size_t> taker = std::nullopt;
    size_t logged = 0;  // by the taker: the length of its log then
  };

  [[nodiscard]] uint64_t draw(uint64_t from, uint64_t to) {
    return from + rng_.next() % (to - from + 1);
  }

  [[nodiscard]] bool chance(unsigned per_mille) { return rng_.next() % 1000 < per_mille; }

  WorldOptions options_;
  store::testing::TestRng rng_;
  std::multimap<uint64_t, std::function<void()>> events_;  // by time, then first in, first out
  uint64_t now_us_ = 1;
  uint64_t order_ = 0;  // counts events, and gives numbers to connections and writes
  topology::ClusterMap map_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<std::vector<bool>> cut_;
  std::vector<sim::Operation> history_;
  std::map<std::tuple<uint16_t, uint64_t, uint64_t>, std::string> values_at_;
  std::string scratch_;
  std::map<uint64_t, KnownWrite> stamped_;
  std::string complaint_;
  size_t answered_ = 0;
  uint64_t losses_ = 0;
  bool is_healed_ = false;
  std::optional<size_t> dead_;
  bool are_clients_done_ = false;
  bool is_over_ = false;
};

}  // namespace quoris::data::testing

// World: machines on a network, on one event queue, from one seed; who watches them, and the hash
// of all that happened.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/key_layout.h"
#include "sim/machine.h"
#include "sim/observer.h"
#include "sim/run_hash.h"

namespace quoris::sim {

class World final : private NetworkWatcher {
 public:
  static constexpr LinkQuality kUsualLink = {.latency_us = 150, .jitter_us = 100};
  static constexpr uint64_t kUsualDiskUs =
      1'000;  // the longest job of a healthy disk, hiccups aside

  struct Options {
    uint64_t seed = 1;
    size_t nodes = 1;
    size_t spares = 0;  // machines in store, behind the nodes
    bool is_cluster = false;
    bool shares_data = false;                                   // of a cluster
    std::vector<std::pair<std::string, std::string>> settings;  // of every node
    uint16_t partitions = 32;
    uint8_t replication_factor = topology::kReplicationFactorDefault;
    std::string racks{};  // see SimOptions
    std::string hosts{};
    LinkQuality link = kUsualLink;
    uint64_t disk_latency_us = kUsualDiskUs;
    bool coalesces_ticks = false;
    bool lacks_numbers = false;  // nodes act as if node numbers were about to run out
    bool is_growable =
        false;  // the cluster starts with one partition, and `partitions` is its capacity
    KeyLayout key_layout{};  // only the founder is told, and puts it in the map
  };

  explicit World(const Options& options);
  // A second site: a cluster or node on the queue and network of `first`, which outlives it. It has
  // its own observers, but only those of `first` see the network.
  World(Options options, World& first);
  ~World() override;

  // The process of every machine that isn't a spare. Clients come in afterwards.
  void start();

  [[nodiscard]] EventQueue& queue() { return queue_; }

  [[nodiscard]] uint64_t now_us() const { return queue_.now_us(); }

  [[nodiscard]] SimNetwork& network() { return network_; }

  // All machines, those in store among them.
  [[nodiscard]] size_t nodes() const { return machines_.size(); }

  [[nodiscard]] bool is_cluster() const { return options_.is_cluster; }

  // The cluster keeps its data together: what is written to one node is read from all.
  [[nodiscard]] bool shares_data() const { return options_.shares_data; }

  // Those that a newcomer is told; none: it founds the cluster.
  [[nodiscard]] std::vector<HostPort> seeds_for(const Machine& newcomer);

  [[nodiscard]] Machine& machine(size_t index) { return *machines_[index]; }

  // A stream of randomness for somebody who is no machine. Each name once.
  [[nodiscard]] SimRng rng_for(std::string_view name) const { return rng_for(options_.seed, name); }

  [[nodiscard]] static SimRng rng_for(uint64_t seed, std::string_view name);

  // The index of a deployed machine.
  [[nodiscard]] size_t random_node(SimRng& rng) const;

  // Numbers the scripted clients.
  [[nodiscard]] size_t next_client_index() { return first_.scripted_clients_++; }

  [[nodiscard]] const Options& options() const { return options_; }

  // REQUIRES: it outlives the run.
  void add_observer(Observer& observer) { observers_.push_back(&observer); }

  void remove_observers() { observers_.clear(); }

  [[nodiscard]] const std::vector<Observer*>& observers() const { return observers_; }

  [[nodiscard]] uint64_t hash() const { return hash_.value(); }

  // The last moment at which a node's map said that the cluster was forming.
  [[nodiscard]] uint64_t forming_until_us() const { return forming_until_us_; }

  // How many the checkers have recorded.
  [[nodiscard]] size_t complaints() const { return complaints_; }

  [[nodiscard]] const ExcuseCounts& excuses() const { return excuses_; }

  // Null between turns.
  [[nodiscard]] const Machine* machine_in_turn() const { return machine_in_turn_; }

  // --- told by the parts -------------------------------------------------------------------------
  void note_forming() { forming_until_us_ = now_us(); }

  void note_complaint() { ++complaints_; }

  void note_excuse(Excuse excuse, uint64_t times = 1) { excuses_[excuse] += times; }

  void note_turn(const Machine* machine) { machine_in_turn_ = machine; }

  void note_process(Machine& machine, ProcessEvent event);
  void note_disk_step(Machine& machine, SimDisk::Operation operation, const std::string& path,
                      std::string_view bytes);
  void note_operation(const Operation& operation);
  void note_fault(const FaultEvent& fault);

 private:
  void on_delivered(HostId from, HostId to, uint64_t connection, std::string_view bytes) override;
  void on_connection(HostId from, HostId to, uint64_t connection, std::string_view what) override;

  void add_machines(std::string_view subnet);

  Options options_;
  World& first_ = *this;
  size_t scripted_clients_ = 0;
  uint64_t forming_until_us_ = 0;
  size_t complaints_ = 0;
  ExcuseCounts excuses_;
  const Machine* machine_in_turn_ = nullptr;
  std::unique_ptr<EventQueue> own_queue_;  // both are null in a second site
  std::unique_ptr<SimNetwork> own_network_;
  EventQueue& queue_ = *first_.own_queue_;
  SimNetwork& network_ = *first_.own_network_;
  RunHash hash_;
  std::vector<Observer*> observers_;
  std::vector<std::unique_ptr<Machine>> machines_;
};

}  // namespace quoris::sim

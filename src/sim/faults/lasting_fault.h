// LastingFault: a fault that spares a healthy core of the cluster, and does not end by itself.
//
// The core holds a majority of the members and of the voters. Its nodes are up and fast, and all
// links between them work. Every partition has a majority of its replicas in the core.
//
// A matrix of broken links may also have a core without those replicas. It then spares all links of
// one voter, and leaves each partition a replica that is linked to a majority.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/faults/disturbances.h"
#include "sim/world.h"

namespace quoris::sim {

class LastingFault {
 public:
  enum class Kind : uint8_t {
    links,  // links are cut in one direction or both, or lose large packets
    mtu,    // all links of the sick nodes lose large packets
    slow,   // the sick nodes are delayed, lose packets, or are short of bandwidth or CPU
    flap,   // the sick nodes are frozen, killed or isolated again and again
    rack,   // a whole rack or host is killed or isolated; without those, any minority
    disk,   // the sick nodes have slow disks
    pairs,  // no node is sick: one link is slow or loses large packets, or each node lacks a link
  };

  // The kinds with several variants are drawn more often.
  [[nodiscard]] static Kind draw_kind(SimRng& rng);

  // Larger packets are lost on a link with a wrong MTU.
  static constexpr size_t kMtuBytes = 1'400;

  // Everything heals at `until_us`, so that the run's final checks can read all replicas.
  LastingFault(World& world, Disturbances& disturbances, uint64_t until_us)
      : world_(world), disturbances_(disturbances), until_us_(until_us) {}

  // A slow node delays a request by at least `delay_us`.
  // REQUIRES: the cluster is healthy, and has three replicas or more.
  void begin(Kind kind, uint64_t delay_us);

  [[nodiscard]] bool is_in_core(size_t node) const { return !sick_.contains(node); }

  [[nodiscard]] size_t sick_count() const { return sick_.size(); }

  // Returns true if the node has a bad link, so that it may take longer to reach a primary.
  [[nodiscard]] bool may_need_relay(size_t node) const;

  // Returns true if the node waits for a slow link between two healthy nodes. Such a link stays in
  // use.
  [[nodiscard]] bool waits_for_slow_link(size_t node) const;

  [[nodiscard]] const std::string& description() const { return description_; }

 private:
  using Nodes = std::set<size_t>;

  [[nodiscard]] Nodes machines_of(const std::vector<NodeNumber>& numbers);
  [[nodiscard]] bool leaves_core(const Nodes& sick, bool counts_replicas);
  [[nodiscard]] bool has_linked_majorities();
  [[nodiscard]] std::vector<size_t> shuffled_nodes();
  void choose_sick(bool prefers_rack, bool counts_replicas);

  void break_matrix();
  void break_pairs(uint64_t delay_us);
  void break_most_links(size_t node);
  void break_link(size_t a, size_t b);
  void propose_large_entry(size_t node);
  void slow_down(size_t node, uint64_t delay_us);
  void slow_down_disk(size_t node, uint64_t delay_us);
  void throttle(size_t node, uint64_t stall_us);
  void flap(FaultKind how);
  void take_out(FaultKind how, uint64_t to_us);

  void cut(size_t from, size_t to, uint64_t to_us);
  void set_link(size_t from, size_t to, const LinkQuality& quality);
  void set_links(size_t node, const LinkQuality& quality);
  void schedule(uint64_t at_us, std::function<void()> action);
  void report(FaultKind kind, size_t node, const std::string& detail);

  World& world_;
  Disturbances& disturbances_;
  uint64_t until_us_;
  SimRng rng_ = world_.rng_for("lasting fault");
  Nodes sick_;
  std::set<std::pair<size_t, size_t>> matrix_;  // broken links, the lower node first
  bool has_slow_link_ = false;                  // the only link of the matrix is slow instead
  // A node gets each new map late, and holds the frames of all nodes until it has their map.
  bool delays_map_ = false;
  std::string description_;
};

}  // namespace quoris::sim

// DependencyGraph: which operation must take effect before which. A history is strictly
// serializable if its graph has no cycle.
//
// The first vertices are the operations. Auxiliary vertices keep the number of edges linear, and
// do not show in a cycle. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace quoris::sim {

class DependencyGraph {
 public:
  static constexpr size_t kNone = ~size_t{0};

  // Why an edge exists. Both views must outlive the graph.
  struct Reason {
    std::string_view kind;
    std::string_view key;
  };

  // An operation of a cycle, and why it precedes the next one.
  struct Link {
    size_t operation = 0;
    Reason reason;
  };

  struct Moment {
    size_t operation = 0;
    uint64_t at_us = 0;
  };

  explicit DependencyGraph(size_t operations) : operations_(operations), edges_(operations) {}

  // Returns a new auxiliary vertex.
  [[nodiscard]] size_t add_vertex();

  // Does nothing if `from` is kNone.
  void add_edge(size_t from, size_t to, Reason reason = {});

  // Puts each operation of `ends` before all operations of `starts` that have a later time.
  void add_time_order(std::vector<Moment> ends, std::span<const Moment> starts, Reason reason = {});

  // Returns a short cycle in order, or nothing if there is none.
  [[nodiscard]] std::vector<Link> find_cycle() const;

 private:
  struct Edge {
    size_t to = 0;
    Reason reason;
  };

  [[nodiscard]] size_t vertex_on_cycle() const;
  [[nodiscard]] std::vector<Link> shortest_cycle_through(size_t start) const;

  size_t operations_;
  std::vector<std::vector<Edge>> edges_;  // by the vertex that they leave
};

}  // namespace quoris::sim

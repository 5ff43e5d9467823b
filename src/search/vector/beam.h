// BeamSearch: the best-first search of an HNSW graph, level by level and in slices.
//
// It checks each id before use, so the graph may change between slices. An id that was reused
// meanwhile is visited out of turn or skipped, and may be among the results with its old distance.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "search/vector/graph.h"
#include "search/work.h"

namespace quoris::search {

class BeamSearch {
 public:
  struct Goal {
    const char* vector = nullptr;
    size_t width = 1;
    // Nodes within this distance are kept beyond the width.
    std::optional<double> radius{};
    // Says which nodes count as results; empty: all. The search passes through the others.
    std::function<bool(VectorId)> counts{};

    [[nodiscard]] bool covers(NearVector node) const { return radius && node.distance <= *radius; }
  };

  // Begins at the graph's highest level.
  void begin(const VectorGraph& graph);
  // Searches the current level, and returns true when that is done.
  bool search(const VectorGraph& graph, const Goal& goal, Work& work);
  // Returns the results of the finished level, the nearest first.
  [[nodiscard]] std::vector<NearVector> results() const;
  // Continues one level down, from the nearest node. REQUIRES: level() > 0.
  void descend();

  [[nodiscard]] size_t level() const { return level_; }

  [[nodiscard]] size_t visited() const { return visited_.size(); }

  [[nodiscard]] size_t found() const { return results_.size(); }

  [[nodiscard]] size_t memory() const;

 private:
  void clear();
  void visit(const VectorGraph& graph, VectorId id);
  void measure_from(size_t first, const VectorGraph& graph, const Goal& goal, Work& work);

  size_t level_ = 0;
  NearVector nearest_;
  std::vector<NearVector> frontier_;  // a heap with the nearest on top
  std::vector<NearVector> results_;   // a heap with the farthest on top
  std::vector<VectorId> visited_;
  std::vector<uint64_t> visited_bits_;
};

}  // namespace quoris::search

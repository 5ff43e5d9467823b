// BeamSearch: the best-first search of an HNSW graph, level by level and in slices.
//
// It checks each id before use, so the graph may change between slices. An id that was reused
// meanwhile is visited out of turn or skipped, and may be among the results with its old distance.
//
// A twin of the node that leads to it, or of the link before it, is set aside. Otherwise many
// near-duplicates would fill the beam, and end the search before it has passed them.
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
    // The twins compete for the results at the end. Otherwise one node stands for them.
    bool wants_twins = false;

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
  bool expand(const VectorGraph& graph, const Goal& goal, Work& work);
  [[nodiscard]] bool is_too_far(NearVector node, const Goal& goal) const;
  void offer(NearVector node, const Goal& goal);
  void measure_from(size_t first, NearVector parent, const VectorGraph& graph, const Goal& goal,
                    Work& work);

  size_t level_ = 0;
  NearVector nearest_;
  std::vector<NearVector> frontier_;  // a heap with the nearest on top
  std::vector<NearVector> results_;   // a heap with the farthest on top
  std::vector<NearVector> twins_;
  bool takes_twins_ = false;
  std::vector<VectorId> visited_;
  std::vector<uint64_t> visited_bits_;
};

}  // namespace quoris::search

// GraphSweeper: removes vacant nodes from the graph, in batches and in slices.
//
// Nodes don't know who links to them. So a sweep dooms the vacant nodes, walks the ring to replace
// each link to one of them, and then frees them. Nobody makes a new link to a doomed node.
#pragma once

#include <cstddef>
#include <cstdint>

#include "search/vector/graph.h"
#include "search/vector/pair_set.h"
#include "search/work.h"

namespace quoris::search {

class GraphSweeper {
 public:
  // A sweep begins when one node in this many is vacant. A higher number returns memory earlier,
  // and visits as many nodes for each removed one.
  static constexpr size_t kNodesPerVacancy = 32;

  [[nodiscard]] bool is_due(const VectorGraph& graph) const {
    return !doomed_.empty() ||
           (graph.vacant() > 0 && graph.vacant() * kNodesPerVacancy >= graph.attached());
  }

  // Handles one node. Adds it to `weak` if it has lost most of its links. REQUIRES: is_due().
  void step(VectorGraph& graph, PairSet& weak, Work& work);

  [[nodiscard]] size_t doomed() const { return doomed_.size(); }

  [[nodiscard]] size_t memory() const { return doomed_.memory(); }

 private:
  enum class Phase : uint8_t { dooming, repairing, freeing };

  void repair_next(VectorGraph& graph, PairSet& weak, Work& work);

  Phase phase_ = Phase::dooming;
  PairSet doomed_;
  VectorId repaired_ = kNoVector;  // the position in the ring
};

}  // namespace quoris::search

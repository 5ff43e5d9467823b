// GraphLinker: links one node at a time into the graph, in slices.
//
// It also finds new neighbors for a node that has lost many. While it is busy, no node may be
// doomed, and no attached node erased.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "search/vector/beam.h"
#include "search/vector/graph.h"
#include "search/work.h"

namespace quoris::search {

// Adds to `links` each candidate that is nearer to their node than to any of them, up to `limit`.
// This spreads the links in all directions. REQUIRES: the candidates are sorted.
void choose_links(const VectorGraph& graph, std::span<const NearVector> candidates, size_t limit,
                  std::vector<VectorId>& links, Work& work);

// Adds a link unless it exists. If the node then has too many, it chooses among them.
void add_graph_link(VectorGraph& graph, VectorId from, VectorId to, size_t level, Work& work);

class GraphLinker {
 public:
  explicit GraphLinker(size_t ef_construction);

  void begin(const VectorGraph& graph, VectorId id);
  // REQUIRES: is_busy().
  void run(VectorGraph& graph, Work& work);

  // Call this when an unlinked node is erased.
  void forget(VectorId id) {
    if (id == id_) id_ = kNoVector;
  }

  [[nodiscard]] bool is_busy() const { return id_ != kNoVector; }

  [[nodiscard]] size_t memory() const { return beam_.memory(); }

 private:
  struct Link {
    VectorId neighbor = kNoVector;
    size_t level = 0;
    bool is_mutual = true;
  };

  void search_level(VectorGraph& graph, Work& work);

  size_t width_;
  VectorId id_ = kNoVector;
  bool is_searching_ = false;
  BeamSearch beam_;
  std::vector<Link> chosen_;  // and not made yet
};

}  // namespace quoris::search

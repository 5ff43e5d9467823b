// The nodes of a graph in the cache, in ascending order of their ids. All numbers are varints.
//
//   node   id, hash of the vector, number of levels, and for each level from 0: count, linked ids
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "search/vector/graph.h"
#include "search/vector/graph_cache.h"
#include "search/vector/pair_set.h"
#include "search/work.h"

namespace quoris::search {

// REQUIRES: the node is attached.
void encode_graph_node(const VectorGraph& graph, VectorId id, std::string& out);

// Gives cached links to the unlinked nodes whose vectors match. The first pass attaches the nodes,
// and the second links them. Until it ends, nobody else may change or search the links.
class GraphRestorer {
 public:
  explicit GraphRestorer(CachedGraph cached);

  // Handles one node, and adds it to `weak` if many of its neighbors are gone. Returns true at the
  // end.
  bool step(VectorGraph& graph, PairSet& weak, Work& work);

  [[nodiscard]] size_t memory() const { return cached_bytes_ + new_ids_.memory(); }

 private:
  struct Position {
    size_t frame = 0;
    size_t offset = 0;
    uint64_t id_min = 0;
  };

  // Returns false at the end, or at a malformed node.
  bool read_node();
  void link_node(VectorGraph& graph, VectorId id, PairSet& weak, Work& work) const;

  CachedGraph cached_;
  size_t cached_bytes_ = 0;
  Position position_;
  bool is_linking_ = false;
  PairSet new_ids_;  // by cached id
  // The node that was read last.
  uint64_t id_ = 0;
  uint64_t hash_ = 0;
  std::vector<std::vector<uint64_t>> links_;
};

}  // namespace quoris::search

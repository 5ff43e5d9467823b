// VectorState: the parts of a VectorIndex, which only this folder sees.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "search/doc_id.h"
#include "search/vector/graph.h"
#include "search/vector/graph_codec.h"
#include "search/vector/linker.h"
#include "search/vector/pair_set.h"
#include "search/vector/sweeper.h"

namespace quoris::search {

struct VectorState {
  explicit VectorState(const VectorOptions& field)
      : options(field), graph(field), linker(field.ef_construction) {}

  // Returns the node's first document at or after `from`, or kEndOfDocs. Accepts any id.
  [[nodiscard]] DocId doc_of(VectorId id, DocId from) const {
    if (graph.stage(id) == VectorStage::absent) return kEndOfDocs;
    const VectorGraph::Header& header = graph.header(id);
    if (header.docs == 1) return header.only_doc >= from ? header.only_doc : kEndOfDocs;
    return shared.find(id, from).value_or(kEndOfDocs);
  }

  // Returns true if so many links are missing that queries should scan.
  [[nodiscard]] bool is_degraded() const {
    return restorer || 8 * weak.size() > graph.attached() - sweeper.doomed();
  }

  VectorOptions options;
  VectorGraph graph;
  PairSet by_doc;  // document and node
  PairSet shared;  // node and document, for nodes with several documents
  PairSet weak;    // attached nodes that need new neighbors
  size_t docs = 0;
  uint64_t removals = 0;
  // The nodes of all pairs of `by_doc` before this one are linked. Queries scan the rest.
  PairSet::Pair pending_from;
  GraphLinker linker;
  GraphSweeper sweeper;
  int64_t sweep_credit = 0;  // steps; while both are due, linking and sweeping get equal shares
  std::optional<GraphRestorer> restorer;
  // Lets a writer of the cache notice that the index was replaced between two slices.
  std::shared_ptr<const void> identity = std::make_shared<char>();
};

}  // namespace quoris::search

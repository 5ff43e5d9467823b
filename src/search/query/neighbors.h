// Neighbors: the documents that one KNN or VECTOR_RANGE finds, in id order.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "search/query/slice.h"
#include "search/query/tree.h"
#include "search/vector/nearest.h"

namespace quoris::search::matching {

// The searching functions return false if the work was spent first.
class Neighbors {
 public:
  explicit Neighbors(const VectorClause& clause) : clause_(&clause) {}

  // Replaces the documents by the nearest ones that pass the filter, which about `candidates` do.
  [[nodiscard]] bool search(const Slice& slice, const NearestFilter& filter, size_t candidates);
  // Completes a range's documents below `end`.
  [[nodiscard]] bool extend_range(const Slice& slice, DocId end);

  [[nodiscard]] const std::vector<Neighbor>& all() const { return found_; }

  // Returns the first neighbor at or after the document, or null.
  [[nodiscard]] const Neighbor* seek(DocId doc) const;

  [[nodiscard]] size_t memory() const;

 private:
  void cut_and_sort(const Slice& slice);

  const VectorClause* clause_;
  std::optional<NearestSearch> search_;
  DocId last_id_ = kNoDoc;    // the index's, at the search's previous slice
  DocId found_end_ = kNoDoc;  // found_ is complete below it
  std::vector<Neighbor> found_;
};

}  // namespace quoris::search::matching

// NearestSearch: one KNN or VECTOR_RANGE query on a VectorIndex, in slices.
//
// It walks the graph or scans, whichever is cheaper. The index may change between two slices. The
// answer is that of the last slice's moment, and has K documents if the filter accepts that many.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <vector>

#include "search/doc_id.h"
#include "search/vector/vector_index.h"
#include "search/work.h"

namespace quoris::search {

struct Neighbor {
  DocId doc = kNoDoc;
  double distance = 0;
  uint64_t rank = 0;
};

struct NearestQuery {
  QueryVector vector{};
  size_t k = std::numeric_limits<size_t>::max();  // nothing is allocated in advance
  size_t ef = 0;                                  // 0: the field's EF_RUNTIME
  std::optional<double> radius{};                 // inclusive
  std::optional<double> epsilon{};                // default: the field's EPSILON
  // About how many documents the filter accepts. If they are few, only they are scanned.
  size_t candidates = std::numeric_limits<size_t>::max();
};

struct NearestFilter {
  // Returns nothing to reject a document, or else its rank among equal distances: its version.
  // It is asked in any order, also about documents that were added since the search began.
  std::function<std::optional<uint64_t>(DocId)> rank{};
  // Optional: returns the first document at or after this one that may pass, or kEndOfDocs.
  std::function<DocId(DocId)> next{};
};

class NearestSearch {
 public:
  explicit NearestSearch(NearestQuery query);
  ~NearestSearch();
  NearestSearch(NearestSearch&& other) noexcept;
  NearestSearch& operator=(NearestSearch&& other) noexcept;

  // Returns nothing if `work` was spent first. Otherwise it returns the K nearest in no order, and
  // also all that equal the K-th in distance and rank, so that the caller can break ties by key.
  // REQUIRES: each call passes the same index, and none has returned the answer yet.
  [[nodiscard]] std::optional<std::vector<Neighbor>> run(const VectorIndex& index,
                                                         const NearestFilter& filter, Work& work);

  [[nodiscard]] size_t memory() const;

 private:
  class Attempt;

  NearestQuery query_;
  size_t reserve_;
  std::unique_ptr<Attempt> attempt_;
};

}  // namespace quoris::search

// VectorIndex: the vectors of one field by document, and for HNSW their graph.
//
// Equal vectors share one node. So an unchanged vector keeps its links when its document gets a new
// id or key, whether put() or remove() comes first. Those two calls are short, and leave the graph
// to maintain(). Answers are complete meanwhile, because queries scan what is not linked yet.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "search/doc_id.h"
#include "search/schema/schema.h"
#include "search/vector/elements.h"
#include "search/vector/graph_cache.h"
#include "search/work.h"

namespace quoris::search {

struct VectorState;

// A vector in the form in which the index compares it.
struct QueryVector {
  std::string bytes{};
};

// Fails if the blob has the wrong size.
[[nodiscard]] Result<QueryVector> make_query_vector(const VectorOptions& options,
                                                    std::string_view blob);

// Returns about the bytes that a distinct vector takes once it is linked.
[[nodiscard]] size_t bytes_per_vector(const VectorOptions& options);

class VectorIndex {
 public:
  explicit VectorIndex(const VectorOptions& options);
  ~VectorIndex();
  VectorIndex(VectorIndex&& other) noexcept;
  VectorIndex& operator=(VectorIndex&& other) noexcept;

  // Adds the document's vectors: one, or several in a row for a JSON path with several matches.
  // REQUIRES: `blobs` is a multiple of blob_bytes().
  void put(DocId doc, std::string_view blobs);
  // Does nothing if the document has no vector.
  void remove(DocId doc);

  // Returns the first document at or after `from` that has a vector, or kEndOfDocs.
  [[nodiscard]] DocId next_doc(DocId from) const;
  // Returns the exact distance to the document's nearest vector, if it has one. It is never NaN.
  [[nodiscard]] std::optional<double> distance(const QueryVector& query, DocId doc,
                                               Work& work) const;

  // Links new vectors, and unlinks and frees removed ones.
  void maintain(Work& work);
  [[nodiscard]] bool needs_maintenance() const;
  // The vectors that wait to be linked. FT.INFO reports `indexing` while there are any.
  [[nodiscard]] size_t pending() const;
  // Makes maintain() take links from a cache. Call it after the last put() of a build and before
  // the first maintain(); a graph that has links already ignores the cache.
  void restore(CachedGraph cached);
  [[nodiscard]] bool is_restoring() const;

  [[nodiscard]] size_t size() const;
  // All allocated bytes, and the part of them that removed vectors still take. Both are O(1).
  [[nodiscard]] size_t memory() const;
  [[nodiscard]] size_t dead_memory() const;
  // The bytes of the distinct vectors and their links, without tables and unused space.
  [[nodiscard]] size_t record_bytes() const;
  // Frees a dropped index in slices, and returns true when done. Only memory() still works.
  bool release(Work& work);

  // For the other files of this folder.
  [[nodiscard]] const VectorState& state() const { return *state_; }

 private:
  std::unique_ptr<VectorState> state_;
};

}  // namespace quoris::search

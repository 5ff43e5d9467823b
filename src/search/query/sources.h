// Sources: the cursors that connect a query's nodes to an index, with its patterns expanded.
//
// A query runs in rounds. Each covers the ids that existed when it began, and opens the sources
// again for the terms, keys and vectors that have appeared since the round before.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "search/query/neighbors.h"
#include "search/query/slice.h"
#include "search/query/tree.h"
#include "search/query/union_queue.h"
#include "search/query/window.h"

namespace quoris::search::matching {

struct TermSource {
  PostingCursor cursor;
  TermSpace space = TermSpace::words;
  std::string_view text{};              // owned by the tree or by Source::expanded
  DocId next = kNoDoc;                  // as Source::next
  std::optional<uint64_t> documents{};  // in scope, once they are counted
  std::optional<double> factor{};       // of its scores, once it is computed
};

struct Source {
  std::vector<TermSource> terms{};
  std::set<std::string, std::less<>> expanded{};
  std::unique_ptr<RangeCursor> range{};
  std::vector<NodeIndex> children{};  // an intersection's rarest child is first
  size_t estimate = 0;                // a rough upper bound of the matches
  // The node has no match between the windows that are finished and this id.
  DocId next = kNoDoc;
  UnionQueue queue{};
  // The first id of its last evaluated window, and with Node::is_compared its matches there.
  DocId window = kNoDoc;
  std::unique_ptr<WindowBits> matches{};
};

class Sources {
 public:
  // The caller keeps the tree alive.
  explicit Sources(const QueryTree& tree);

  void begin_round(const Index& index);
  // Returns true when the sources are ready for the ids below end().
  [[nodiscard]] Result<bool> open(const Slice& slice);

  [[nodiscard]] DocId end() const { return end_; }

  [[nodiscard]] const QueryTree& tree() const { return tree_; }

  [[nodiscard]] Source& operator[](NodeIndex node) { return sources_[node]; }

  [[nodiscard]] const Source& operator[](NodeIndex node) const { return sources_[node]; }

  [[nodiscard]] Neighbors& neighbors(size_t clause) { return neighbors_[clause]; }

  [[nodiscard]] const Neighbors& neighbors(size_t clause) const { return neighbors_[clause]; }

  // Returns the first match at or after `from` of a range, a circle, a vector range or the keys.
  [[nodiscard]] DocId seek(NodeIndex node, DocId from, Work& work);

  [[nodiscard]] size_t memory() const;

 private:
  // These work on the node `opened_`.
  [[nodiscard]] bool collect(const Slice& slice);
  [[nodiscard]] bool expand_all(const Slice& slice);
  [[nodiscard]] bool expand_new(const Slice& slice);
  [[nodiscard]] bool find_keys(const Slice& slice);
  size_t offer(const Slice& slice, TermPattern& pattern, std::string_view term);
  void add_term(const Slice& slice, TermSpace space, std::string_view text);
  void connect(const Slice& slice);

  const QueryTree& tree_;
  std::vector<Source> sources_;
  std::vector<Neighbors> neighbors_;
  std::set<DocId> keys_;

  // The ids of the round's documents and terms.
  DocId begin_ = kNoDoc;
  DocId end_ = kNoDoc;
  uint64_t terms_begin_ = 0;
  uint64_t terms_end_ = 0;

  NodeIndex opened_ = 0;
  // Where the work on that node continues: at a term, or at a term's id, a key or a document.
  std::optional<std::string> resume_term_;
  uint64_t resume_ = 0;
  uint64_t terms_seen_ = 0;  // the dictionary's next id at a walk's previous slice

  size_t expansions_ = 0;
  size_t expanded_bytes_ = 0;
  size_t memory_ = 0;
  std::string error_;
};

// Whether the cursor's document has the term in one of the fields.
[[nodiscard]] inline bool occurs_in(const PostingCursor& cursor, const FieldMask& fields,
                                    Work& work) {
  if (fields.empty()) return true;
  Occurrence each;
  for (Occurrences all = cursor.occurrences(); all.next(each); work.spend(1)) {
    if (fields[each.field]) return true;
  }
  return false;
}

}  // namespace quoris::search::matching

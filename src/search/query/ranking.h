// Ranking: counts a query's statistics, and computes BM25 scores from them.
//
// A term's share of a score is an integer. So the sum doesn't depend on the order in which a node
// evaluates the terms, and all replicas and shards rank alike.
// Source: Robertson and Zaragoza 2009, "The Probabilistic Relevance Framework: BM25 and Beyond".
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "search/query/scope.h"
#include "search/query/slice.h"
#include "search/query/sources.h"

namespace quoris::search::matching {

using Points = uint64_t;

// A term in a document: all that its points depend on, except the document's length.
struct TermMatch {
  DocId doc = kNoDoc;
  double frequency = 0;
  double factor = 0;
};

class Ranking {
 public:
  // Statistics that are given need no counting.
  Ranking(Sources& sources, std::optional<Statistics> given);

  // Returns true when the statistics are complete. REQUIRES: the sources are open.
  [[nodiscard]] bool count(const Slice& slice);
  [[nodiscard]] Statistics statistics() const;

  // REQUIRES: the term's cursor has just found the document.
  [[nodiscard]] TermMatch match(const Slice& slice, const Node& node, TermSource& term,
                                DocId doc) const;
  [[nodiscard]] Points points(const TermMatch& matched, const Document& document) const;
  [[nodiscard]] double score(const Schema& schema, Points points) const;

 private:
  enum class Phase : uint8_t { slots, excluded, expired, terms, done };

  void count_slots(const Slice& slice);
  void subtract_excluded(const Slice& slice);
  void subtract_expired(const Slice& slice);
  void subtract(const Document& document);
  void count_term(const Slice& slice);
  [[nodiscard]] double factor(const Node& node, const TermSource& term) const;

  Sources& sources_;
  bool is_given_;
  Phase phase_;
  Statistics statistics_;  // the counts of terms are in the sources, unless they were given
  double inverse_average_length_ = 0;

  // Where the counting continues.
  std::optional<std::string> excluded_;
  DueList::Item expired_;
  int64_t now_ms_ = 0;
  NodeIndex node_ = 0;
  size_t term_ = 0;
  DocId counted_doc_ = kNoDoc;
  uint64_t count_ = 0;
};

}  // namespace quoris::search::matching

// Matcher: finds and scores the documents that match a query, in slices.
//
// The index may change between two slices. When run() returns true, the hits of all slices, less
// those that is_visible() now rejects, are exactly the documents that match at that moment.
// Scores use the statistics that were given, or else counted before the first hit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "search/doc_id.h"
#include "search/query/parser.h"
#include "search/query/scope.h"
#include "search/work.h"

namespace quoris::search {

class DocumentTable;
class Index;
struct DocumentTotals;

// With `none`, all scores are 0 and cost nothing.
enum class Scorer : uint8_t { none, bm25 };

// Parses SCORER's argument.
[[nodiscard]] Result<Scorer> parse_scorer(std::string_view name);

struct Hit {
  DocId doc = kNoDoc;
  double score = 0;
};

// Whether the document is still in the index, in scope and unexpired.
[[nodiscard]] bool is_visible(const Index& index, const Scope& scope, DocId doc);

// Sums the documents in the scope's slots, also the excluded and expired ones.
[[nodiscard]] DocumentTotals totals_of_slots(const DocumentTable& documents, const Scope& scope,
                                             Work& work);

// REQUIRES: all calls pass the same index, which has the query's schema, and the same scope, except
// that its time may advance. No call follows an error.
class Matcher {
 public:
  // `statistics` are the sum over all parts. Without them, the matcher counts those of its scope.
  Matcher(const Query& query, Scorer scorer, std::optional<Statistics> statistics = std::nullopt);
  ~Matcher();
  Matcher(Matcher&& other) noexcept;
  Matcher& operator=(Matcher&& other) noexcept;

  // Only counts the scope's statistics, for Scorer::bm25. Returns true when they are complete.
  [[nodiscard]] Result<bool> count(const Index& index, const Scope& scope, Work& work);
  [[nodiscard]] Statistics statistics() const;

  // Appends visible hits in id order, and returns true at the end of the index. The caller may
  // empty `hits` between calls. A call after the end yields the documents that were added since.
  // KNN differs: each call that returns true appends the whole answer, and the others nothing.
  [[nodiscard]] Result<bool> run(const Index& index, const Scope& scope, Work& work,
                                 std::vector<Hit>& hits);

  // Returns a hit's value for Query::distances[which], unless it matched without that clause.
  [[nodiscard]] std::optional<double> distance(size_t which, DocId doc) const;

  [[nodiscard]] size_t memory() const;

 private:
  class State;

  std::unique_ptr<State> state_;
};

}  // namespace quoris::search

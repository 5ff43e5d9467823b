// QueryFixture: an index with a scope and options, on which tests run queries.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "search/query/matcher.h"
#include "tests/search/index_fixture.h"

namespace quoris::search::testing {

class QueryFixture : public IndexFixture {
 public:
  using Scores = std::map<std::string, double>;

  using IndexFixture::IndexFixture;

  // Returns a vector of one FLOAT32.
  [[nodiscard]] static std::string point(int x) {
    const auto value = static_cast<float>(x);
    return {reinterpret_cast<const char*>(&value), sizeof value};
  }

  [[nodiscard]] Result<Scores> search(std::string_view text, std::optional<Statistics> given = {}) {
    const Result<Query> query = parse_query(text, options, index.schema());
    if (!query) return query.error();
    Matcher matcher(*query, scorer, std::move(given));
    std::vector<Hit> hits;
    for (slices = 1, steps = 0, longest_slice = 0;; ++slices) {
      Work slice(slice_steps);
      const Result<bool> is_done = matcher.run(index, scope, slice, hits);
      steps += slice.spent();
      longest_slice = std::max(longest_slice, slice.spent());
      if (!is_done) return is_done.error();
      if (*is_done) break;
      if (slices > 100'000) FAIL("the query does not end");
      if (between_slices) between_slices();
    }
    Scores scores;
    DocId previous = kNoDoc;
    for (const Hit& hit : hits) {
      if (hit.doc <= std::exchange(previous, hit.doc)) FAIL("the hits are out of order");
      if (is_visible(index, scope, hit.doc)) {
        scores.emplace(index.documents().find(hit.doc)->key(), hit.score);
      } else if (!between_slices || query->nearest) {
        FAIL("a hit is not visible");
      }
    }
    return scores;
  }

  [[nodiscard]] static std::string names(const Scores& scores) {
    std::string all;
    for (const auto& each : scores) all.append(all.empty() ? "" : " ").append(each.first);
    return all;
  }

  // Returns the matching keys in byte order, or the error.
  [[nodiscard]] std::string keys(std::string_view text) {
    const Result<Scores> scores = search(text);
    return scores ? names(*scores) : scores.error().message;
  }

  [[nodiscard]] Statistics statistics(std::string_view text) {
    Matcher matcher(parse_query(text, options, index.schema()).value(), Scorer::bm25);
    for (Work slice(slice_steps); !matcher.count(index, scope, slice).value();) {
      slice = Work(slice_steps);
    }
    return matcher.statistics();
  }

  QueryOptions options{.dialect = 2};
  Scope scope;
  Scorer scorer = Scorer::bm25;
  size_t slice_steps = 1000;
  std::function<void()> between_slices;

  // The costs of the last search.
  size_t slices = 0;
  size_t steps = 0;
  size_t longest_slice = 0;
};

}  // namespace quoris::search::testing

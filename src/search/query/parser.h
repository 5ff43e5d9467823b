// Parses the query string of FT.SEARCH and FT.AGGREGATE, and binds it to a schema.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "search/schema/schema.h"

namespace quoris::search {

// FILTER's three arguments, as the client wrote them.
struct NumericFilter {
  std::string field{};
  std::string min{};
  std::string max{};
};

struct GeoFilter {
  std::string field{};
  double longitude = 0;
  double latitude = 0;
  double radius = 0;
  std::string unit{};
};

// The command's options that decide which documents match.
struct QueryOptions {
  int dialect = 1;
  std::map<std::string, std::string, std::less<>> params{};
  bool verbatim = false;
  bool keeps_stop_words = false;
  std::optional<Language> language{};  // default: the schema's
  int64_t slop = -1;                   // negative: any distance
  bool in_order = false;
  std::vector<std::string> in_fields{};  // empty: all
  std::optional<std::vector<std::string>> in_keys{};
  std::vector<NumericFilter> filters{};
  std::vector<GeoFilter> geo_filters{};
};

struct QueryTree;

struct Query {
  // Immutable, and shared with the matchers, so that they may outlive the query.
  std::shared_ptr<const QueryTree> tree{};
  // KNN's K. Each part yields its K nearest, so a merge cuts again: by distance, version and key.
  std::optional<size_t> nearest{};
  // The names under which rows show vector distances. KNN's is the first.
  std::vector<std::string> distances{};
  // Whether BM25STD scores depend on Statistics.
  bool needs_statistics = false;
  // The query is `*`, which gives each document the SCORE of the index.
  bool is_star = false;
};

[[nodiscard]] Result<Query> parse_query(std::string_view text, const QueryOptions& options,
                                        const Schema& schema);

}  // namespace quoris::search

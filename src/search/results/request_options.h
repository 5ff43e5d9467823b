// RequestOptions: the arguments of FT.SEARCH or FT.AGGREGATE, before names are resolved.
// All views point into the command's words.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "search/aggregate/steps.h"
#include "search/query/matcher.h"
#include "search/results/request.h"

namespace quoris::search {

struct NamedPath {
  std::string_view path{};
  std::optional<std::string_view> alias{};
};

struct NamedSortKey {
  std::string_view name{};
  bool is_descending = false;
};

struct NamedReducer {
  std::string_view function{};
  std::span<const std::string_view> arguments{};
  std::optional<std::string_view> alias{};
};

struct RequestClause {
  enum class Kind : uint8_t { load, load_all, apply, filter, group, arrange };

  Kind kind = Kind::load;
  std::vector<NamedPath> paths{};  // LOAD's fields, GROUPBY's keys, or one expression
  std::vector<NamedReducer> reducers{};
  std::vector<NamedSortKey> sort_keys{};
  std::optional<RowWindow> window{};
};

struct RequestOptions {
  QueryOptions query{};
  Scorer scorer = Scorer::bm25;
  bool with_scores = false;
  bool with_sort_keys = false;
  bool names_dialect = false;
  bool no_content = false;
  std::optional<std::vector<NamedPath>> returned{};
  std::vector<RequestClause> clauses{};  // FT.SEARCH has exactly one, which arranges
  int64_t timeout_ms = kDefaultTimeoutMs;
  std::optional<CursorOptions> cursor{};
};

// `words` are those after the query.
[[nodiscard]] Result<RequestOptions> parse_request_options(RequestKind kind,
                                                           std::span<const std::string_view> words,
                                                           const QuerySettings& settings);

// Returns whether the word is DESC, or nothing if it is not ASC either.
[[nodiscard]] std::optional<bool> parse_descending(std::string_view word);

[[nodiscard]] inline std::string_view property_name(std::string_view word) {
  return word.substr(word.starts_with('@') ? 1 : 0);
}

}  // namespace quoris::search

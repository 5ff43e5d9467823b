// RequestPlan: what the jobs and the merge do for a request.
//
// A job ranks its hits, and copies `inputs` of those that may lie in `window`. The merge ranks the
// rows of all parts again, passes the window through `steps`, and writes `columns`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "search/aggregate/steps.h"
#include "search/index/field_values.h"
#include "search/query/matcher.h"
#include "search/query/parser.h"

namespace quoris::search {

// Where a hit's value comes from.
struct CellSource {
  enum class Kind : uint8_t {
    key,
    score,
    distance,
    // From the index.
    index_score,
    number,
    sort_text,
    tags,
    // From the entry.
    hash_text,
    hash_number,
    whole_hash,  // a list of names and values
    json_path,
    whole_json,
    nothing,
  };

  Kind kind = Kind::nothing;
  size_t position = 0;  // in Query::distances or Schema::fields
  std::string identifier{};
  std::optional<FieldPath> path{};

  [[nodiscard]] bool is_from_matcher() const {
    return kind == Kind::score || kind == Kind::distance;
  }

  [[nodiscard]] bool is_from_entry() const {
    return kind >= Kind::hash_text && kind != Kind::nothing;
  }
};

struct RowInput {
  CellSource source{};
  size_t column = 0;
};

struct ReplyColumn {
  std::string name{};
  size_t column = 0;
};

struct RequestPlan {
  Query query{};
  Scorer scorer = Scorer::none;

  // Hits are ranked by this value, then by version, and then by key.
  std::optional<CellSource> rank{};
  bool is_descending = false;
  bool reverses_ties = false;  // version and key descend too
  RowWindow window{};

  std::vector<RowInput> inputs{};
  std::vector<PipelineStep> steps{};
  std::optional<size_t> folded_step{};  // the GROUPBY for which jobs may fold rows (row_folder.h)
  size_t width = 0;                     // of the widest row
  size_t rows_max = kResultsMax;        // of a reply without a cursor

  // FT.SEARCH has the key in column 0, and WITHSCORES the score in column 1.
  bool shows_score = false;
  bool shows_content = true;
  std::optional<size_t> sort_key{};  // the column that WITHSORTKEYS shows
  std::vector<ReplyColumn> columns{};
  std::optional<size_t> whole_hash{};  // its fields follow, unless a column has their name
};

}  // namespace quoris::search

// The steps of a pipeline, as a request describes them. A column is a position in the row.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <variant>
#include <vector>

#include "search/aggregate/expression.h"

namespace quoris::search {

// The positions from `first` to before `end`.
struct RowWindow {
  size_t first = 0;
  size_t end = std::numeric_limits<size_t>::max();
};

struct SortColumn {
  size_t column = 0;
  bool is_descending = false;
};

// APPLY, or FILTER if it has no column.
struct ExpressionStep {
  Expression expression{};
  std::optional<size_t> column{};
};

// SORTBY and LIMIT. Rows with equal keys keep their order, or reverse it.
struct ArrangeStep {
  std::vector<SortColumn> keys{};
  RowWindow window{};
  bool reverses_ties = false;
};

struct Reducer {
  enum class Kind : uint8_t {
    count,
    count_distinct,
    to_list,
    first_value,
    sum,
    min,
    max,
    avg,
    stddev,
    quantile,
    random_sample,
  };

  Kind kind = Kind::count;
  size_t column = 0;
  std::optional<SortColumn> by{};  // for first_value
  double amount = 0;               // the quantile, or the sample's size
};

// Yields the keys and then the reducers' values, for each group in the order of its first row.
// A row whose key is a list joins one group for each item.
struct GroupStep {
  std::vector<size_t> keys{};
  std::vector<Reducer> reducers{};
  // A row with a value in this column stands for several. The value has a Subtotal per reducer.
  std::optional<size_t> subtotals{};
};

using PipelineStep = std::variant<ExpressionStep, ArrangeStep, GroupStep>;

}  // namespace quoris::search

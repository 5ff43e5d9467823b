// The first stage of a merge: it orders the records of all parts, and yields those in a window.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "search/aggregate/pipeline.h"
#include "search/results/partial.h"

namespace quoris::search {

// The columns that the cells of a record go to.
struct RecordLayout {
  std::vector<size_t> columns{};
  std::optional<size_t> subtotals{};  // for one more cell, which a record may lack
};

[[nodiscard]] std::unique_ptr<RowStage> make_partials_stage(std::vector<Partial> partials,
                                                            RecordLayout layout, RowWindow window,
                                                            MemoryAccount* memory);

}  // namespace quoris::search

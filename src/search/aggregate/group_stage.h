// The stage of GROUPBY and its reducers.
#pragma once

#include <memory>

#include "search/aggregate/pipeline.h"

namespace quoris::search {

// The step outlives the stage.
[[nodiscard]] std::unique_ptr<RowStage> make_group_stage(const GroupStep& step, HashSecret secret,
                                                         MemoryAccount* memory);

}  // namespace quoris::search

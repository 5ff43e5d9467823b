// Resolves the names in a request, and divides its work between the jobs and the merge.
#pragma once

#include <string_view>

#include "base/result.h"
#include "search/results/request_options.h"
#include "search/results/request_plan.h"

namespace quoris::search {

// Each completes a plan that has only its query.
[[nodiscard]] Status plan_search(const Schema& schema, const RequestOptions& options,
                                 RequestPlan& plan);
[[nodiscard]] Status plan_aggregate(const Schema& schema, const RequestOptions& options,
                                    RequestPlan& plan);
[[nodiscard]] Status plan_tag_values(const Schema& schema, std::string_view field,
                                     RequestPlan& plan);

}  // namespace quoris::search

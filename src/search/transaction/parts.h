// The parts of a query that runs in a transaction across partitions.
//
// Until the nodes have answered, the results are incomplete. The transaction is then undone and run
// again, so no client sees them. REQUIRES: the context's store has a KeyObserver.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "search/results/partial.h"
#include "search/results/request.h"

namespace quoris::command {
class DataContext;
}

namespace quoris::search {

// `request` was parsed from `words`. Returns at least one part.
[[nodiscard]] Result<std::vector<Partial>> transaction_parts(
    command::DataContext& context, std::span<const std::string_view> words, const Request& request);

// Returns the keys of all documents of the index, or more than the COUNT of the running drop.
[[nodiscard]] Result<std::vector<std::string>> transaction_documents(
    command::DataContext& context, const std::shared_ptr<const Schema>& schema);

}  // namespace quoris::search

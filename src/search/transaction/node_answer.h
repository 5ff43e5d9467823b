// One node's answer to a query of a transaction across partitions.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace quoris::store {
class Store;
}

namespace quoris::search {

class Engine;

// Returns an encoded NodeAnswer for an encoded NodeQuery. Changes no key, not even an expired one.
[[nodiscard]] std::string answer_node_query(Engine& engine, store::Store& store,
                                            std::span<const PartitionIndex> partitions,
                                            std::string_view encoded);

}  // namespace quoris::search

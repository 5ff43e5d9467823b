// Withdraws an FT.ALTER whose index does not fit, so that the earlier queries work again.
//
// Keeping the old index until the new one is built would double the memory of each FT.ALTER.
#pragma once

#include <string>
#include <vector>

namespace quoris::store {
class Writer;
}

namespace quoris::search {

class Engine;

// Stores the previous definitions of the altered indexes that have failed since the last call, and
// returns their names. `writer` is that of database 0, or null if this node may not change the
// catalog. It then never withdraws these changes, which may work at the primary.
std::vector<std::string> withdraw_failed_changes(Engine& engine, store::Writer* writer);

}  // namespace quoris::search

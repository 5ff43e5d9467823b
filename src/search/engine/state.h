// EngineState: the parts of an Engine, for the files of this module.
#pragma once

#include <memory>

#include "search/aggregate/query_memory.h"
#include "search/engine/index_set.h"
#include "search/engine/marks.h"
#include "search/results/cursor_table.h"
#include "search/schema/catalog.h"

namespace quoris::search {

class EngineState {
 public:
  store::Store& store;
  bool is_partitioned = false;
  EngineOwner& owner;
  Breather* breather = nullptr;

  std::shared_ptr<const Catalog> catalog = std::make_shared<const Catalog>();
  store::Version stored_version = store::kNoVersion;  // of the store's catalog, when last seen
  IndexSet indexes{store, owner, breather};
  Marks marks{store, indexes, owner};
  QueryMemory query_memory{};
  CursorTable cursors{};
};

}  // namespace quoris::search

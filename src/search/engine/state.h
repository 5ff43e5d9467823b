// EngineState: the parts of an Engine, for the files of this module.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "base/tally.h"
#include "search/engine/index_set.h"
#include "search/engine/marks.h"
#include "search/memory_account.h"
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
  std::optional<Tally> catalog_memory{};              // part of Store::memory()
  store::Version stored_version = store::kNoVersion;  // of the store's catalog, when last seen
  IndexSet indexes{store, owner, breather};
  Marks marks{store, indexes, owner};
  MemoryAccount query_memory{std::bind_front(&EngineOwner::take_memory, &owner, MemoryUse::query)};
  CursorTable cursors{};
};

}  // namespace quoris::search

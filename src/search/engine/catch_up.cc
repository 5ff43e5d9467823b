#include "search/engine/catch_up.h"

#include <utility>

#include "base/planted.h"
#include "search/engine/state.h"

namespace quoris::search {

CatchUp::CatchUp(Engine& engine) : indexes_(engine.state().indexes) {
  engine.refresh();
  for (const auto& [name, index] : indexes_.live()) {
    const Backlog& backlog = index->backlog();
    const size_t marks =
        QUORIS_PLANTED("search: readiness ignores marked keys") ? 0 : backlog.size();
    documents_.push_back({name, index->serial(), backlog.popped() + marks});
  }
}

LiveIndex* CatchUp::index_of(const Goal& goal) const {
  const auto found = indexes_.live().find(goal.name);
  if (found == indexes_.live().end() || found->second->serial() != goal.serial) return nullptr;
  return found->second.get();
}

bool CatchUp::has_documents() {
  for (; !documents_.empty(); documents_.pop_back()) {
    Goal& goal = documents_.back();
    LiveIndex* const index = index_of(goal);
    if (index == nullptr) continue;
    if (!index->build().is_done() || index->backlog().popped() < goal.count) return false;
    goal.count = index->linked() + index->index().pending_vectors();
    graphs_.push_back(std::move(goal));
  }
  return true;
}

bool CatchUp::has_graphs() {
  for (; !graphs_.empty(); graphs_.pop_back()) {
    const LiveIndex* const index = index_of(graphs_.back());
    if (index != nullptr && index->has_many_unlinked() && index->linked() < graphs_.back().count)
      return false;
  }
  return true;
}

}  // namespace quoris::search

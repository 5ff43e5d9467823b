#include "server/exec/search/query_loop.h"

#include <utility>

#include "server/storage/indexing.h"

namespace quoris::server {

void QueryLoop::run(const Indexing& indexing) {
  for (size_t left = slices_.size(); left > 0; --left) {
    const std::function<void()> slice = std::move(slices_.front());
    slices_.pop_front();
    slice();
    if (indexing.is_turn_spent()) return;
  }
}

}  // namespace quoris::server

// IndexHealth: whether this node's indexes have caught up, and the state that it announces.
//
// A node catches up once after its start, and after each full sync from a source. Only that delays
// readiness: later lag, builds and failures tend to affect all nodes at once.
// Source: docs/internals/search.md, "Readiness and primaries".
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/topology/index_state.h"
#include "search/engine.h"
#include "search/engine/catch_up.h"

namespace quoris::server {

class Indexing;
class Runtime;

class IndexHealth {
 public:
  IndexHealth(Runtime& runtime, Indexing& indexing) : runtime_(runtime), indexing_(indexing) {}

  // Begins to catch up. Called once the data is loaded.
  void begin();
  // `is_copying`: a full sync from a source is replacing the data.
  void tick(uint64_t now_ns, bool is_copying);
  // Ends the catch-up if its work is done.
  void advance();

  [[nodiscard]] bool is_starting() const { return phase_ != Phase::done; }

  [[nodiscard]] bool delays_readiness() const;

  // Returns true if some index has not been current for a second. Shorter lag is no condition.
  [[nodiscard]] bool is_lag_lasting() const;

  // Returns false if this replica should leave a query to partition 0's primary.
  [[nodiscard]] bool can_answer(const search::Schema& schema) const;

 private:
  enum class Phase : uint8_t { loading, copying, syncing, indexing, done };

  [[nodiscard]] bool expects_indexes() const;
  [[nodiscard]] bool is_in_sync() const;
  [[nodiscard]] bool awaits_catalog();
  [[nodiscard]] bool has_current_peer() const;
  [[nodiscard]] topology::IndexState state() const;
  void announce();

  Runtime& runtime_;
  Indexing& indexing_;
  Phase phase_ = Phase::loading;
  std::optional<search::CatchUp> catch_up_;  // in Phase::indexing
  uint64_t now_ns_ = 0;                      // of the last tick
  uint64_t current_ns_ = 0;                  // when the state was last `current`
  std::optional<uint64_t> catalog_due_ns_;
};

}  // namespace quoris::server

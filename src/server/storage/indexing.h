// Indexing: holds the node's search engine, and gives it its time and memory.
//
// A node that never had an index does no work here, and sets no timer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "base/time_share.h"
#include "search/engine.h"

namespace quoris::server {

class Runtime;
class Storage;

class Indexing final : private search::EngineOwner {
 public:
  Indexing(Runtime& runtime, Storage& storage);

  [[nodiscard]] search::Engine& engine() { return engine_; }

  // Sets the listener that is told how many nanoseconds of indexing the running command has caused.
  void set_cost_listener(std::function<void(uint64_t)> listener) { charge_ = std::move(listener); }

  // Returns the budget for one slice of a query. All queries of a turn share one limit, and get
  // only a minimal slice beyond it. Pass the slice to end_slice() afterwards.
  [[nodiscard]] search::Work begin_slice() const;

  void end_slice(const search::Work& slice) { query_steps_ += slice.spent(); }

  [[nodiscard]] bool is_turn_spent() const;

  [[nodiscard]] bool wants_turn() const;
  void end_turn();
  void on_second(uint64_t now_ns);

  // Makes is_starting() true until no index is building. Called once the data is loaded.
  void await_builds();

  [[nodiscard]] bool is_starting() const { return is_starting_; }

 private:
  void note_deferred(size_t steps) override;
  [[nodiscard]] int64_t spare_memory() override;
  [[nodiscard]] size_t query_memory_max(size_t used) override;

  void schedule_work();
  void work(const TimeShare& share);

  Runtime& runtime_;
  Storage& storage_;
  search::Engine engine_;
  std::function<void(uint64_t)> charge_;
  size_t query_steps_ = 0;  // in this turn
  bool is_scheduled_ = false;
  bool has_news_ = false;  // the engine may have new work
  bool is_starting_ = false;
};

}  // namespace quoris::server

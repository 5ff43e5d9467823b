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
#include "server/storage/memory_budget.h"

namespace quoris::server {

class Runtime;
class Storage;

class Indexing final : private search::EngineOwner, private MemoryHolders {
 public:
  Indexing(Runtime& runtime, Storage& storage);
  ~Indexing() override;
  Indexing(const Indexing&) = delete;
  Indexing& operator=(const Indexing&) = delete;

  [[nodiscard]] search::Engine& engine() { return engine_; }

  // Returns false if the node has never seen the definition of an index.
  [[nodiscard]] bool is_used() const;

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
  [[nodiscard]] bool take_memory(search::MemoryUse use, size_t bytes, size_t held) override;
  [[nodiscard]] size_t available_memory() override;
  [[nodiscard]] bool has_room_for(const search::DocumentCost& cost) override;
  [[nodiscard]] bool admit_write(const search::DocumentCost& cost, size_t bytes) override;
  void promise_memory(search::PendingIndexBytes bytes) override;
  void note_failure(std::string_view index, const std::optional<std::string>& key) override;
  void list_holders(std::vector<MemoryHolder>& holders) override;

  void schedule_work();
  void work(const TimeShare& share);

  Runtime& runtime_;
  Storage& storage_;
  MemoryPromise admitted_;  // both as in search::PendingIndexBytes
  MemoryPromise guessed_;
  search::Engine engine_;
  std::function<void(uint64_t)> charge_;
  size_t query_steps_ = 0;  // in this turn
  bool is_scheduled_ = false;
  bool has_news_ = false;  // the engine may have new work
  bool has_had_news_ = false;
  bool is_starting_ = false;
};

}  // namespace quoris::server

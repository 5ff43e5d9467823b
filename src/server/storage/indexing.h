// Indexing: holds the node's search engine, and gives it its time and memory.
//
// A node that never had an index does no work here, and sets no timer.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/time_share.h"
#include "search/engine.h"
#include "server/storage/index_health.h"
#include "server/storage/memory_budget.h"
#include "server/storage/sequenced_writers.h"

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

  // While it exists, changes are attributed to a client that has no session here.
  class RemoteWriter {
   public:
    RemoteWriter(Indexing& indexing, std::string_view address) : indexing_(indexing) {
      indexing_.remote_writer_ = address;
    }

    ~RemoteWriter() { indexing_.remote_writer_ = {}; }

    RemoteWriter(const RemoteWriter&) = delete;
    RemoteWriter& operator=(const RemoteWriter&) = delete;

   private:
    Indexing& indexing_;
  };

  // Says that the client at this address has written the key in a run of the sequencer.
  void note_sequenced(std::string_view address, std::string_view key);

  // Sets the function that returns the session whose command runs, or 0.
  void set_session_source(std::function<SessionId()> source) {
    running_session_ = std::move(source);
  }

  // Both return true if the client's next write must wait for the indexing that it has caused.
  // Each turn does some of that.
  [[nodiscard]] bool is_throttled(SessionId session) const;
  [[nodiscard]] bool is_throttled(std::string_view address) const;

  // The memory that is promised to keys which have stayed marked beyond their turn.
  [[nodiscard]] uint64_t backlog_bytes() const {
    return std::min(backlog_bytes_, guessed_.bytes());
  }

  // Returns the budget for one slice of a query. All queries of a turn share one limit, and get
  // only a minimal slice beyond it. Pass the slice to end_slice() afterwards.
  [[nodiscard]] search::Work begin_slice() const;

  void end_slice(const search::Work& slice) { query_steps_ += slice.spent(); }

  [[nodiscard]] bool is_turn_spent() const;

  [[nodiscard]] bool wants_turn() const;
  void end_turn();
  void on_second(uint64_t now_ns);

  [[nodiscard]] IndexHealth& health() { return health_; }

  // The index whose FT.ALTER this node has withdrawn within the last hour, if any.
  [[nodiscard]] const std::optional<std::string>& withdrawn() const { return withdrawn_; }

 private:
  void note_deferred() override;
  [[nodiscard]] search::WriterId current_writer(std::string_view key) override;
  [[nodiscard]] bool take_memory(search::MemoryUse use, size_t bytes, size_t held) override;
  [[nodiscard]] size_t available_memory() override;
  [[nodiscard]] bool has_room_for(const search::DocumentCost& cost) override;
  [[nodiscard]] bool admit_write(const search::DocumentCost& cost, size_t bytes) override;
  void promise_memory(search::PendingIndexBytes bytes) override;
  void note_failure(std::string_view index, const std::optional<std::string>& key) override;
  void list_holders(std::vector<MemoryHolder>& holders) override;

  void withdraw_failed_changes(uint64_t now_ns);
  void schedule_work();
  void work(const TimeShare& share);

  Runtime& runtime_;
  Storage& storage_;
  MemoryPromise admitted_;  // both as in search::PendingIndexBytes
  MemoryPromise guessed_;
  search::Engine engine_;
  std::function<SessionId()> running_session_;
  std::string_view remote_writer_;
  SequencedWriters sequenced_writers_;
  uint64_t backlog_bytes_ = 0;
  size_t query_steps_ = 0;  // in this turn
  std::optional<std::string> withdrawn_;
  uint64_t withdrawn_ns_ = 0;
  bool is_scheduled_ = false;
  bool has_news_ = false;  // the engine may have new work
  bool has_had_news_ = false;
  IndexHealth health_{runtime_, *this};
};

}  // namespace quoris::server

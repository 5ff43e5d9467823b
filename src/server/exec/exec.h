// Exec: the parts that run a command on this node.
#pragma once

#include <memory>

#include "server/exec/absent_watches.h"
#include "server/exec/command_batches.h"
#include "server/exec/dispatcher.h"
#include "server/exec/exports/exports.h"
#include "server/exec/notifications.h"
#include "server/exec/pubsub.h"
#include "server/exec/request_memory.h"
#include "server/exec/rights/rights.h"
#include "server/exec/scripts/functions.h"
#include "server/exec/scripts/scripts.h"
#include "server/exec/sequenced_run.h"
#include "server/exec/tracking/tracking.h"
#include "server/exec/transaction_memory.h"
#include "server/exec/undo_scope.h"
#include "server/exec/waiting.h"
#include "server/storage/storage.h"

namespace quoris::server {

class ClientMemory;
class Connections;
class Runtime;
class SearchCalls;
struct Modules;

class Exec {
 public:
  // `modules` is only handed on to the handlers of node commands (NodeContext).
  Exec(Runtime& runtime, Storage& storage, Connections& connections, Modules& modules);
  ~Exec();

  Exec(const Exec&) = delete;
  Exec& operator=(const Exec&) = delete;

  [[nodiscard]] Modules& modules() { return modules_; }

  [[nodiscard]] Dispatcher& dispatcher() { return dispatcher_; }

  [[nodiscard]] CommandBatches& command_batches() { return command_batches_; }

  [[nodiscard]] ClientMemory& client_memory() { return client_memory_; }

  [[nodiscard]] PubSub& pubsub() { return pubsub_; }

  [[nodiscard]] Waiting& waiting() { return waiting_; }

  [[nodiscard]] AbsentWatches& absent_watches() { return absent_watches_; }

  [[nodiscard]] Tracking& tracking() { return tracking_; }

  [[nodiscard]] Rights& rights() { return rights_; }

  [[nodiscard]] Scripts& scripts() { return scripts_; }

  [[nodiscard]] Functions& functions() { return functions_; }

  [[nodiscard]] Exports& exports() { return exports_; }

  [[nodiscard]] SearchCalls& search() { return *search_; }

  [[nodiscard]] Notifications& notifications() { return notifications_; }

  [[nodiscard]] UndoScope& undo() { return undo_; }

  [[nodiscard]] TransactionMemory& transaction_memory() { return transaction_memory_; }

  [[nodiscard]] RequestMemory& request_memory() { return request_memory_; }

  // Null unless the sequencer is running a batch of transactions.
  [[nodiscard]] SequencedRun* sequenced() { return sequenced_; }

  void set_sequenced(SequencedRun* run) { sequenced_ = run; }

  // Null until the node serves replicated data.
  [[nodiscard]] CommandRouter* routing() { return routing_; }

  // From now on commands on data go to the primaries of their keys.
  void serve(CommandRouter& routing, store::PartitionLayout layout) {
    routing_ = &routing;
    notifications_.use_layout(layout);
    tracking_.follow_others();
  }

  // The listener to filled keys while there is routing(). Null: no node waits for one.
  void set_remote_waiters(store::KeyWaiters* waiters) { remote_waiters_ = waiters; }

  // Listeners to what a writer does now; each is null where nobody listens.
  [[nodiscard]] store::Writer::Listeners listeners() {
    return {.sink = storage_.outbox().sink(),
            .waiters = routing_ != nullptr ? remote_waiters_ : waiting_.listener(),
            .events = notifications_.listener()};
  }

  // Storage::writer() with these listeners.
  [[nodiscard]] store::Writer writer(DbIndex db,
                                     store::ExpiredKeys expired_keys = store::ExpiredKeys::remove) {
    return storage_.writer(db, listeners(), expired_keys);
  }

 private:
  Storage& storage_;
  Modules& modules_;
  CommandRouter* routing_ = nullptr;
  store::KeyWaiters* remote_waiters_ = nullptr;
  SequencedRun* sequenced_ = nullptr;
  Dispatcher dispatcher_;
  ClientMemory& client_memory_;
  PubSub pubsub_;
  Notifications notifications_;
  UndoScope undo_;
  TransactionMemory transaction_memory_;
  RequestMemory request_memory_;
  Waiting waiting_;
  AbsentWatches absent_watches_;
  Tracking tracking_;
  Rights rights_;
  Scripts scripts_;
  Functions functions_;
  Exports exports_;
  std::unique_ptr<SearchCalls> search_;
  CommandBatches command_batches_;
};

}  // namespace quoris::server

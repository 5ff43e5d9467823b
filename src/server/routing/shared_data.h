// SharedData: a node's part in a cluster that keeps its data together: what the data path needs of
// the node, and the way of clients' commands to it.
//
// There is one in each node that runs in a cluster. It takes commands from begin() on: once the
// node is let in, the map says that data is shared, and what the disk holds is loaded. A partition
// is a database of the store then, and clients see one database, 0.
#pragma once

#include <cstdint>
#include <string_view>

#include "cluster/member/replication.h"
#include "persistence/recovery.h"
#include "server/connection/backpressure.h"
#include "server/routing/executor.h"
#include "server/routing/isolation.h"
#include "server/routing/key_merge.h"
#include "server/routing/node_queries.h"
#include "server/routing/notifier.h"
#include "server/routing/router.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

class Connections;
class Exec;
class Storage;
class Tracer;

class SharedData final : private member::Journal {
 public:
  SharedData(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec,
             member::Member& cluster, Tracer& tracer);
  SharedData(const SharedData&) = delete;
  SharedData& operator=(const SharedData&) = delete;

  // The cluster keeps its data together, as far as this node knows.
  [[nodiscard]] bool is_wanted() const;

  // Recovery is to tell where the copies stand. REQUIRES: the node is a member.
  void watch(persistence::Recovery::Options& recovery) { replication_.watch(recovery); }

  // Replication::has_recovered_replicas().
  [[nodiscard]] bool has_recovered_replicas() const {
    return replication_.has_recovered_replicas();
  }

  // REQUIRES: is_wanted(), and all that Replication::begin() asks for.
  void begin();

  [[nodiscard]] bool has_begun() const { return replication_.has_begun(); }

  // Keys of this database may expire and be evicted here.
  [[nodiscard]] bool is_led_here(DbIndex db) const {
    return replication_.is_led_here(PartitionIndex{raw(db)});
  }

  // The partition of a key.
  [[nodiscard]] DbIndex database_of(std::string_view key) const {
    return runtime_.database_of(key);
  }

  // Databases that hold keys of clients: one for each partition. The marks stand behind them.
  [[nodiscard]] uint16_t partitions() const { return runtime_.partitions(); }

  // The node's next turn has something to do.
  [[nodiscard]] bool has_work() const {
    return replication_.has_work() || router_.transactions().has_waiting() ||
           key_merge_.has_events();
  }

  [[nodiscard]] Tracer& tracer() { return tracer_; }

  [[nodiscard]] KeyMerge& key_merge() { return key_merge_; }

  [[nodiscard]] member::Replication& replication() { return replication_; }

  [[nodiscard]] Router& router() { return router_; }

  [[nodiscard]] Notifier& notifier() { return notifier_; }

  [[nodiscard]] Backpressure& backpressure() { return backpressure_; }

  [[nodiscard]] NodeQueries& node_queries() { return node_queries_; }

  [[nodiscard]] Isolation& isolation() { return isolation_; }

  // Takes what has come from other nodes since the last turn. REQUIRES: no command runs.
  void receive(ClusterObserver& observer);

 private:
  // --- member::Journal
  [[nodiscard]] uint64_t appended() const override;
  [[nodiscard]] uint64_t acknowledged() const override;
  [[nodiscard]] uint64_t synced() const override;
  void request_sync() override;
  [[nodiscard]] uint64_t room() const override;

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  member::Member& cluster_;
  Tracer& tracer_;
  Executor executor_;
  member::Replication replication_;
  Router router_;
  Notifier notifier_;
  Backpressure backpressure_;
  NodeQueries node_queries_;
  KeyMerge key_merge_;
  Isolation isolation_{runtime_, connections_, replication_, router_};
};

}  // namespace quoris::server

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
#include "server/admin/cluster/explainer.h"
#include "server/admin/sentinel/master_queries.h"
#include "server/admin/sentinel/master_switches.h"
#include "server/connection/backpressure.h"
#include "server/routing/executor.h"
#include "server/routing/handover.h"
#include "server/routing/isolation.h"
#include "server/routing/news.h"
#include "server/routing/router.h"

namespace quoris::server {

class Node;

class SharedData final : private member::Journal {
 public:
  SharedData(Node& node, member::Member& cluster);
  SharedData(const SharedData&) = delete;
  SharedData& operator=(const SharedData&) = delete;

  // The cluster keeps its data together, as far as this node knows.
  [[nodiscard]] bool is_wanted() const;

  // Recovery is to tell where the copies stand. REQUIRES: the node is a member.
  void watch(persistence::Recovery::Options& recovery) { replication_.watch(recovery); }

  // Replication::has_found_copies().
  [[nodiscard]] bool has_found_copies() const { return replication_.has_found_copies(); }

  // REQUIRES: is_wanted(), and all that Replication::begin() asks for.
  void begin();

  [[nodiscard]] bool has_begun() const { return replication_.has_begun(); }

  // Keys of this database may expire and be evicted here.
  [[nodiscard]] bool is_led_here(DbIndex db) const {
    return replication_.is_led_here(PartitionIndex{raw(db)});
  }

  // The partition of a key.
  [[nodiscard]] DbIndex database_of(std::string_view key) const {
    return DbIndex{raw(topology::partition_of(topology::slot_of(key), partitions()))};
  }

  // Databases that hold keys of clients: one for each partition. The marks stand behind them.
  [[nodiscard]] uint16_t partitions() const;

  // The node's next turn has something to do.
  [[nodiscard]] bool has_work() const {
    return replication_.has_work() || router_.transactions().has_waiting() || handover_.has_news();
  }

  [[nodiscard]] Handover& handover() { return handover_; }

  [[nodiscard]] member::Replication& replication() { return replication_; }

  [[nodiscard]] Router& router() { return router_; }

  [[nodiscard]] News& news() { return news_; }

  [[nodiscard]] Backpressure& backpressure() { return backpressure_; }

  [[nodiscard]] Inquiries& inquiries() { return inquiries_; }

  [[nodiscard]] Explainer& explainer() { return explainer_; }

  [[nodiscard]] MasterSwitches& master_switches() { return master_switches_; }

  [[nodiscard]] MasterQueries& master_queries() { return master_queries_; }

  [[nodiscard]] Isolation& isolation() { return isolation_; }

  // Takes what has come from other nodes since the last turn. REQUIRES: no command runs.
  void receive();

 private:
  // --- member::Journal
  [[nodiscard]] uint64_t appended() const override;
  [[nodiscard]] uint64_t acknowledged() const override;
  [[nodiscard]] uint64_t synced() const override;
  void request_sync() override;
  [[nodiscard]] uint64_t room() const override;

  Node& node_;
  member::Member& cluster_;
  Executor executor_;
  member::Replication replication_;
  Router router_;
  News news_;
  Backpressure backpressure_;
  Inquiries inquiries_;
  Explainer explainer_;
  Handover handover_;
  MasterSwitches master_switches_;
  MasterQueries master_queries_{node_};
  Isolation isolation_{node_, replication_, router_};
};

}  // namespace quoris::server

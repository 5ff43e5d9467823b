// ReferenceStore: runs data commands on a store that has no log, no replicas and no faults.
//
// It tells what a command must reply after a given sequence of writes, for any value type. It uses
// the nodes' own handlers, so it finds faults of replication and recovery, not those of a handler.
// Only commands whose replies depend on neither time nor randomness can be compared with it.
#pragma once

#include <span>
#include <string>

#include "resp/reply_parser.h"
#include "sim/env/sim_env.h"
#include "store/partition_layout.h"
#include "store/store.h"
#include "store/write/writer.h"

namespace quoris::sim {

class ReferenceStore {
 public:
  ReferenceStore() : ReferenceStore(store::ExpiredKeys::remove, HashSecret{1}) {}

  // With ExpiredKeys::keep, commands run as they do at a follower.
  ReferenceStore(store::ExpiredKeys expired_keys, HashSecret secret)
      : store_(1, secret, NodeNumber{0}, store::PartitionLayout::kDatabasesMax - 1),
        expired_keys_(expired_keys) {}

  [[nodiscard]] store::Store& store() { return store_; }

  [[nodiscard]] store::Writer writer(DbIndex db) {
    return {store_, db, stats_, rng_, SimClock::kStartUs / 1'000, {}, expired_keys_};
  }

  // Returns the reply in RESP2. REQUIRES: a data command with a valid number of arguments.
  resp::Value run(std::span<const std::string> command, DbIndex db = DbIndex{0});

 private:
  store::Store store_;
  store::ExpiredKeys expired_keys_;
  store::KeyspaceStats stats_;
  SimRng rng_{1};
};

}  // namespace quoris::sim

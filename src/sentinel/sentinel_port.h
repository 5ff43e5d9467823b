// SentinelPort: serves the connections to `sentinel-port`.
//
// They are not sessions. They never reach the command table, the users or the applications'
// channels, so they can't touch data, and no pause or load holds them. They use only the part of
// `maxclients` and of the memory that the data port leaves free.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "base/log_limiter.h"
#include "base/stream.h"
#include "base/table_sizes.h"
#include "base/weak_self.h"
#include "sentinel/sentinel_client.h"
#include "server/connection/clients.h"
#include "server/storage/memory_budget.h"

namespace quoris::server {

struct SentinelParts;

class SentinelPort final : public StreamAcceptor, private Clients::Guests, private MemoryHolders {
 public:
  // REQUIRES: the node is in a cluster, and outlives this.
  explicit SentinelPort(SentinelParts& node);
  ~SentinelPort() override;

  StreamHandler* accept(std::unique_ptr<Stream> stream) override;
  void on_unserved() override;

  // Sends an event to this port's subscribers.
  void publish(std::string_view channel, std::string_view message);

  [[nodiscard]] size_t size() const override { return connections_.size(); }

  // Returns null if there is no such connection.
  [[nodiscard]] const SentinelClient* find(SessionId id) const;
  [[nodiscard]] std::vector<const SentinelClient*> all() const;

  // Closes a connection at once. Returns false if there is none with this id.
  bool close(SessionId id);

  void report_tables(TableSizes& tables) const { tables.add("sentinel_clients", size()); }

 private:
  class Connection;

  void displace_one() override;
  void list_holders(std::vector<MemoryHolder>& holders) override;

  [[nodiscard]] uint64_t guaranteed_memory() const;
  void limit_memory();
  void shed_to(uint64_t bytes);
  void schedule_sweep();
  void sweep();

  SentinelParts& node_;
  Clients& clients_;
  MemoryBudget& budget_;
  std::map<SessionId, std::unique_ptr<Connection>> connections_;
  uint64_t memory_ = 0;      // the sum of SentinelClient::memory
  bool is_serving_ = false;  // a command runs, so no connection may be shed
  LogLimiter log_limiter_;
  bool is_sweep_scheduled_ = false;
  WeakSelf<SentinelPort> self_{*this};
};

}  // namespace quoris::server

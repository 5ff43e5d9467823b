// SentinelPort: serves the connections to `sentinel-port`.
//
// They are not sessions. They never reach the command table, the users or the applications'
// channels, so they can't touch data, and no pause or load holds them. They count against
// `maxclients`.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>

#include "base/stream.h"
#include "base/table_sizes.h"
#include "base/weak_self.h"

namespace quoris::server {

struct Modules;

class SentinelPort final : public StreamAcceptor {
 public:
  // REQUIRES: the node is in a cluster, and outlives this.
  explicit SentinelPort(Modules& node);
  ~SentinelPort() override;

  StreamHandler* accept(std::unique_ptr<Stream> stream) override;
  void on_unserved() override;

  // Sends an event to this port's subscribers.
  void publish(std::string_view channel, std::string_view message);

  [[nodiscard]] size_t size() const { return connections_.size(); }

  void report_tables(TableSizes& tables) const { tables.add("sentinel_clients", size()); }

 private:
  class Connection;

  void remove(uint64_t id);
  void schedule_sweep();
  void sweep();

  Modules& node_;
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;
  uint64_t last_id_ = 0;
  bool is_sweep_scheduled_ = false;
  WeakSelf<SentinelPort> self_{*this};
};

}  // namespace quoris::server

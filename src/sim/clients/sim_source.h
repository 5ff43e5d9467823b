// SimSource: a Redis on the simulated network, as far as a replica sees it: the handshake, PSYNC, a
// snapshot of string keys, and a stream with an unlimited backlog.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/stream.h"
#include "resp/reply_parser.h"
#include "sim/clients/scripted_client.h"
#include "sim/world.h"

namespace quoris::sim {

class SimSource final : private StreamAcceptor {
 public:
  static constexpr std::string_view kAddress = "10.3.0.1";
  static constexpr uint16_t kPort = 6379;

  explicit SimSource(World& world);
  SimSource(const SimSource&) = delete;
  SimSource& operator=(const SimSource&) = delete;
  ~SimSource() override;

  // Appends a command to the stream. The caller makes the same change in `keys`.
  void propagate(const Words& words);

  // Closes all connections. `loses_backlog`: the next PSYNC gets a full resync.
  void drop_replicas(bool loses_backlog);

  // The machine that has sent the latest PSYNC.
  [[nodiscard]] std::optional<size_t> replica() const { return replica_; }

  // Full copies that a replica asked for and completed although it could have continued.
  [[nodiscard]] uint64_t needless_copies() const { return needless_copies_; }

  std::map<std::string, std::string> keys;

 private:
  class Connection;

  StreamHandler* accept(std::unique_ptr<Stream> stream) override;

  void on_unserved() override {}

  void on_request(Connection& connection, const resp::Value& request);
  void on_psync(Connection& connection, const resp::Value& request);
  void on_ack(Connection& connection, uint64_t offset);
  void send_snapshots();
  [[nodiscard]] std::string snapshot() const;

  World& world_;
  SimClock clock_;
  SimTimers timers_;
  SimLoop loop_;
  std::list<Connection> connections_;
  std::string stream_;
  std::optional<size_t> replica_;
  bool has_lost_backlog_ = false;
  uint64_t full_resyncs_ = 0;
  bool is_copy_complete_ = false;  // the latest full resync has been applied
  uint64_t needless_copies_ = 0;
};

}  // namespace quoris::sim

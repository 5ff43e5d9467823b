// Isolation: fails or disconnects the clients that would wait in vain on a node that is cut off
// from the majority, so that they connect to another node.
//
// Commands fail by themselves on such a node, but blocked clients and subscribers send none. While
// the node is isolated, blocked clients get an error and subscribers are disconnected. A new
// subscription is accepted and disconnected by the next sweep: libraries resubscribe after a lost
// connection, but not after an error. Subscribers that read at ANY stay connected.
//
// With `pubsub-disconnect-on-loss`, subscribers are also disconnected once when this node may have
// missed messages, because libraries resynchronize only after a lost connection.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>

#include "base/ids.h"
#include "base/table_sizes.h"
#include "routing/client_failover.h"

namespace quoris::member {
class Replication;
}

namespace quoris::server {

class Connections;
class PubSub;
class Router;
class Runtime;
class Session;

class Isolation {
 public:
  // All arguments must outlive this object.
  Isolation(Runtime& runtime, Connections& connections, member::Replication& replication,
            Router& router)
      : runtime_(runtime), connections_(connections), replication_(replication), router_(router) {}

  // Fails waiting clients if the node is isolated. Call it in every turn, outside any command.
  void check(PubSub& pubsub);

  // True if the node is cut off or declared down, and has had no lease for longer than an election.
  [[nodiscard]] bool is_isolated() const;

  // Registers a WAIT or WAITCONVERGED that has no timeout. If the node becomes isolated, `fail` is
  // called with the error reply, even if the wait has ended by then. Sessions that write at ANY are
  // exempt, because they wait in order to learn when their hints have been delivered.
  using Fail = std::function<void(std::string_view reply)>;
  void watch_wait(const Session& session, Fail fail);

  [[nodiscard]] ClientFailover& client_failover() { return client_failover_; }

  void report_tables(TableSizes& tables) const { tables.add("replica_waits", waits_.size()); }

 private:
  void fail_waits();
  void disconnect_subscribers(std::string_view reason);

  Runtime& runtime_;
  Connections& connections_;
  member::Replication& replication_;
  Router& router_;
  ClientFailover client_failover_{runtime_, connections_};
  uint64_t checked_ns_ = 0;
  uint32_t checks_ = 0;
  uint32_t checks_without_lease_ = 0;  // counts consecutive checks only
  std::map<SessionId, Fail> waits_;    // the latest wait of each session
};

}  // namespace quoris::server

// MessageFilter: keeps Pub/Sub messages from nodes that have no subscriber for them.
//
// A publisher's copy of another node's subscriptions may be stale, so it relies on that copy only
// under a *lease* from that node. Without a lease it sends every message. In return, a node
// confirms a subscription only when each holder of a lease has acknowledged the table's new
// version, or its lease has expired. Only nodes that publish ask for leases.
//
// Invariant: may_skip() is false on all nodes for a subscription that has been confirmed. It needs
// clock rates within 10 % of each other. Input from peers is validated, never asserted.
// docs/internals/notifications.md, "Messages". Source: Gray and Cheriton 1989 (leases).
#pragma once

#include <cstdint>
#include <map>

#include "base/table_sizes.h"
#include "cluster/member/contract/message_audience.h"
#include "routing/messages/remote_subscribers.h"

namespace quoris::server {

class MessageFilter final : public member::MessageAudience {
 public:
  // A longer lease needs fewer renewals, but a failed publisher delays SUBSCRIBE for longer.
  // Both ends of a lease must use the same value.
  static constexpr uint64_t kLeaseUs = 1'000'000;

  MessageFilter(Runtime& runtime, Connections& connections, RemoteSubscribers& table)
      : runtime_(runtime), connections_(connections), table_(table) {}

  // Called by the table's timer.
  void tick();
  // REQUIRES: no command runs.
  void receive(const member::Notification& notification);

  // --- the publisher ----------------------------------------------------------------------------
  void note_published(uint64_t now_us) override;
  [[nodiscard]] bool may_skip(NodeNumber node, Channel channel, uint64_t now_us) const override;

  [[nodiscard]] bool has_subscribers(NodeNumber node) const override {
    return table_.has_any(node);
  }

  // --- the subscriber's node --------------------------------------------------------------------
  // Called when a name may have got its first subscriber, after the table has noted the change.
  void note_new_name() { needed_updates_ = table_.version().updates; }

  // Withholds the session's output until no publisher can overlook this node's subscriptions.
  void await_publishers(Session& session, bool pauses_commands);
  // Announces the version that this turn's subscriptions wait for.
  void end_turn();

  void report_tables(TableSizes& tables) const;

 private:
  struct Message {
    bool is_from_publisher = false;
    NodeNumber from{0};
    // To the publisher: the version that its copy must have. From it: the latest one it was told.
    SharedTable::Version version{};
    // A request for a lease has the publisher's time and boot number, and the grant repeats them.
    uint64_t asked_us = 0;  // 0: neither a request nor a grant
    BootNumber asked_boot{0};

    static constexpr FieldList<&Message::is_from_publisher, &Message::from, &Message::version,
                               &Message::asked_us, &Message::asked_boot>
        kFields{};
  };

  // A lease that this node holds.
  struct Lease {
    uint64_t until_us = 0;
    SharedTable::Version needed{};
  };

  // A lease that this node has granted.
  struct Grant {
    uint64_t until_tick = 0;
    uint64_t acknowledged = 0;  // updates of this process's table
  };

  void send(NodeNumber to, Message message);
  void request_leases(uint64_t now_us);
  void receive_as_publisher(const Message& message);
  void receive_from_publisher(const Message& message);
  void assume_earlier_grants();
  // Returns the number of updates that all holders of a lease have acknowledged.
  [[nodiscard]] uint64_t acknowledged() const;
  void announce();
  void resume_sessions();

  Runtime& runtime_;
  Connections& connections_;
  RemoteSubscribers& table_;
  uint64_t ticks_ = 0;

  std::map<NodeNumber, Lease> leases_;
  uint64_t renews_until_tick_ = 0;

  std::map<NodeNumber, Grant> grants_;
  uint64_t needed_updates_ = 0;  // the last update that may have added a name
  uint64_t announced_updates_ = 0;
  uint64_t overdue_updates_ = 0;           // announced at least a tick ago
  uint64_t updates_at_tick_ = 0;           // announced by the last tick
  std::map<SessionId, uint64_t> waiting_;  // with the update that each waits for
};

}  // namespace quoris::server
